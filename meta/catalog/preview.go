package catalog

import "github.com/dejaq/fasti/meta/schema"

// Preview returns the view as it would be after a change of existing descriptors. It stores nothing.
func (v *View) Preview(change *schema.Change) (*View, error) {
	next, err := v.All().with(change)
	if err != nil {
		return nil, err
	}
	return next.In(v.database), nil
}
