package settings

import "strings"

// This file reads the values that roles, databases and functions have stored as text. Such a value keeps its
// meaning even if SET has since become stricter, because the user who could correct it may be the one who logs in.

// ReadStored returns a stored value in a form that SET accepts. It returns an error if the parameter cannot
// have that value, which an earlier release has then ignored. The caller should warn, and go on without it.
func (r *Registry) ReadStored(name, text string) (string, error) {
	text = withClearUnit(name, text)
	if d := r.Lookup(name); d != nil && d.check != nil {
		if _, err := d.check(text); err != nil {
			return "", err
		}
	}
	return text, nil
}

// ShownStored returns a stored setting, name=value, as the catalogs show it. A dump can then set it again.
func ShownStored(setting string) string {
	name, text, _ := strings.Cut(setting, "=")
	return name + "=" + withClearUnit(name, text)
}

// withClearUnit rewrites a period whose unit SET would find unclear, such as '30m' or '600'.
func withClearUnit(name, text string) string {
	if !strings.EqualFold(name, keepDroppedName) && !strings.EqualFold(name, defaultGCTTLName) {
		return text
	}
	if _, err := period(name)(text); err == nil {
		return text
	}
	if spelled, err := parsePeriod(name, text); err == nil {
		return spelled
	}
	return text
}
