package udf

import (
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/quota"
	"github.com/dejaq/fasti/server/settings"
)

// ActAsOwner makes the owner of a table the current role until restore is called, as if a
// SECURITY DEFINER function were running. The session must have saved its settings for a restart of
// the statement, which would otherwise keep the role.
func (r *Runtime) ActAsOwner(t *schema.Table) (restore func(), err error) {
	cache := r.routines()
	c := cache.owners[t.Owner]
	if c == nil {
		if cache.owners == nil || len(cache.owners) >= maxCached {
			cache.owners = map[schema.ObjectID]*callee{}
		}
		c = &callee{definition: &schema.Function{SecurityDefiner: true}, owner: t.Owner}
		cache.owners[t.Owner] = c
	}
	restoreSettings, err := r.applySettings(c)
	if err != nil {
		return nil, err
	}
	keptRole := r.keepsRole
	r.keepsRole = true
	return func() {
		r.keepsRole = keptRole
		restoreSettings()
	}, nil
}

// applySettings applies SECURITY DEFINER and the SET clauses of a function until restore is called.
func (r *Runtime) applySettings(c *callee) (restore func(), err error) {
	outside, before := r.vars.Save(), r.vars.Values()
	if c.outside == before {
		r.vars.Restore(c.inside)
	} else {
		if err := r.assignSettings(c); err != nil {
			r.vars.Restore(outside)
			return nil, err
		}
		r.plans.Remove(quota.Function, c)
		c.inside, c.outside = r.vars.Save(), before
		r.plans.Add(quota.Function, c, r.vars.Values().Bytes(), func() { c.inside, c.outside = settings.Snapshot{}, nil })
	}
	inside := r.vars.Values()
	return func() {
		if r.vars.Values() == inside {
			r.vars.Restore(outside)
			return
		}
		// The body has changed parameters, and those changes stay.
		if c.definition.SecurityDefiner {
			r.vars.RestoreLocal(outside, "role")
		}
		for _, setting := range c.definition.Settings {
			name, _, _ := strings.Cut(setting, "=")
			r.vars.RestoreLocal(outside, name)
		}
	}, nil
}

func (r *Runtime) assignSettings(c *callee) error {
	if c.definition.SecurityDefiner {
		if err := r.session.BecomeRole(c.owner); err != nil {
			return err
		}
	}
	for _, setting := range c.definition.Settings {
		name, text, _ := strings.Cut(setting, "=")
		if err := r.session.SetLocal(name, text); err != nil {
			return err
		}
	}
	return nil
}
