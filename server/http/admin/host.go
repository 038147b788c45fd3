package admin

import (
	"net/netip"
	"net/url"
	"os"
	"strings"
)

// IsOwnHost reports whether a Host header names this machine in a way that a foreign DNS server
// cannot influence. A web page that uses DNS rebinding sends its own domain instead.
func IsOwnHost(header string) bool {
	host := strings.TrimSuffix((&url.URL{Host: header}).Hostname(), ".")
	if _, err := netip.ParseAddr(host); err == nil || strings.EqualFold(host, "localhost") {
		return true
	}
	name, err := os.Hostname()
	return err == nil && strings.EqualFold(host, name)
}
