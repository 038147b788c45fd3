package settings

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// Scope says how long a new value lasts.
type Scope uint8

// The scopes; see the package comment.
const (
	Session Scope = iota
	Local
	Startup
	// DryRun checks the value without storing it.
	DryRun
)

// Variables are the parameter values of one session. Values may be called concurrently with
// anything; the caller must serialize all other methods.
type Variables struct {
	registry *Registry
	// The maps are keyed by lower-case name.
	startup, session, local map[string]string
	// system has the values of ALTER SYSTEM as of the last Refresh, and systemAtLogin as of the session's start.
	system, systemAtLogin *systemValues
	// shared says that a Snapshot refers to session and local, so they are copied before a
	// change. Every transaction takes a snapshot, and few change a parameter.
	shared bool
	values atomic.Pointer[Values]
	// size is the bytes of session and local. allocated adds up all that was ever stored or copied.
	size, allocated int64
	// changes is the result of Changes.
	changes uint64
	// isChanging is set during Together.
	isChanging bool
	// watcher is the function of Watch, or nil.
	watcher func(*Values)
}

// NewVariables returns the parameters of a new session, all at their defaults.
func (r *Registry) NewVariables() *Variables {
	v := &Variables{registry: r, startup: map[string]string{}, session: map[string]string{}, local: map[string]string{}}
	v.system = r.system.Load()
	v.systemAtLogin = v.system
	if defaults := r.defaults.Load(); defaults != nil && defaults.system == v.system {
		v.publish(new(*defaults))
	} else {
		v.rebuild()
		r.defaults.Store(v.Values())
	}
	return v
}

// Refresh adopts what ALTER SYSTEM has changed. A session calls it between statements.
func (v *Variables) Refresh() {
	if system := v.registry.system.Load(); system != v.system {
		v.system = system
		v.rebuild()
	}
}

// Values returns the current values in typed form. The caller must not change them. The pointer
// identifies the state of all parameters, also of those that Values has no field for: every change
// replaces it, and Restore brings back the earlier one.
func (v *Variables) Values() *Values { return v.values.Load() }

// Fingerprint returns a text that is equal for two sessions only if all their parameters are.
func (v *Variables) Fingerprint() string {
	text, names := make([]byte, 0, 256), make([]string, 0, 8)
	for _, scope := range []map[string]string{cmp.Or(v.system, &systemValues{}).texts, v.startup, v.session, v.local} {
		names = slices.AppendSeq(names[:0], maps.Keys(scope))
		slices.Sort(names)
		text = binary.AppendUvarint(text, uint64(len(names)))
		for _, name := range names {
			for _, part := range [...]string{name, scope[name]} {
				text = append(binary.AppendUvarint(text, uint64(len(part))), part...)
			}
		}
	}
	return string(text)
}

// Together calls change, and brings Values up to date only afterwards. That is much faster for several changes.
func (v *Variables) Together(change func() error) error {
	v.isChanging = true
	defer func() {
		v.isChanging = false
		v.rebuildLikeLastLogin()
	}()
	return change()
}

// loginValues is the Values of a session that has only these startup settings.
type loginValues struct {
	startup map[string]string
	values  *Values
}

// rebuildLikeLastLogin is rebuild, but copies the values of the last session if that had the same settings.
// Each HTTP request has a session of its own, and a short one would notice the parsing of all parameters.
func (v *Variables) rebuildLikeLastLogin() {
	if len(v.session)+len(v.local) > 0 || v.system != v.systemAtLogin {
		v.rebuild()
		return
	}
	if last := v.registry.lastLogin.Load(); last != nil && last.values.system == v.system && maps.Equal(last.startup, v.startup) {
		values := *last.values
		values.bytes, values.allocated = v.size, v.allocated
		v.publish(&values)
		return
	}
	v.rebuild()
	v.registry.lastLogin.Store(&loginValues{maps.Clone(v.startup), v.Values()})
}

// Watch calls watcher with the current values, and again after each change.
func (v *Variables) Watch(watcher func(*Values)) {
	v.watcher = watcher
	watcher(v.Values())
}

// publish makes values the current ones, and reports whether that is a change.
func (v *Variables) publish(values *Values) bool {
	changed := v.values.Swap(values) != values
	if changed && v.watcher != nil {
		v.watcher(values)
	}
	return changed
}

// Get returns the value of a parameter as SHOW prints it. ok is false if there is no such
// parameter.
func (v *Variables) Get(name string) (text string, ok bool) { return v.get(strings.ToLower(name)) }

// get is Get for a name in lower case.
func (v *Variables) get(key string) (text string, ok bool) {
	for _, scope := range []map[string]string{v.local, v.session} {
		if text, ok := scope[key]; text == wasReset {
			break
		} else if ok {
			return text, true
		}
	}
	return v.resetValue(key)
}

// ResetValue returns the value that RESET gives a parameter.
func (v *Variables) ResetValue(name string) (text string, ok bool) {
	return v.resetValue(strings.ToLower(name))
}

func (v *Variables) resetValue(key string) (text string, ok bool) {
	if text, ok := v.startup[key]; ok {
		return text, true
	}
	switch d := v.registry.byName[key]; {
	case d == nil:
		return "", false
	case key == "server_version", key == "server_version_num":
		return strconv.Itoa(v.serverVersion()) + strings.TrimPrefix(d.Default, strconv.Itoa(NewestVersion)), true
	case IsFixedAtLogin(key):
		return v.systemAtLogin.valueOf(key, d), true
	default:
		return v.system.valueOf(key, d), true
	}
}

// IsChanged reports whether a parameter has been set since the session began.
func (v *Variables) IsChanged(name string) bool {
	key := strings.ToLower(name)
	_, session := v.session[key]
	_, local := v.local[key]
	return session || local
}

// Set checks a value and stores it. A name with a dot that is not defined is a placeholder for
// an application's own parameter, and accepts any text.
func (v *Variables) Set(scope Scope, name, text string) error {
	d, err := v.changeable(scope, name)
	if err != nil {
		return err
	}
	if d != nil {
		if text, err = d.normalize(text, v.text(strings.ToLower(name))); err != nil {
			return err
		}
	}
	v.store(scope, name, text)
	return nil
}

// wasReset is what RESET stores for a parameter that is defined. A copy of the value would hide a later
// ALTER SYSTEM. No other value can have a zero byte.
const wasReset = "\x00"

// Reset returns a parameter to its value at the start of the session.
func (v *Variables) Reset(scope Scope, name string) error {
	d, err := v.changeable(scope, name)
	if err != nil {
		return err
	}
	// A placeholder that was never set stays unknown. One that was set becomes the empty string.
	if d != nil {
		v.store(scope, name, wasReset)
	} else if _, known := v.Get(name); known {
		text, _ := v.ResetValue(name)
		v.store(scope, name, text)
	}
	return nil
}

// changeable returns the definition of a parameter that may be changed, or nil for a placeholder.
func (v *Variables) changeable(scope Scope, name string) (*Definition, error) {
	d := v.registry.Lookup(name)
	switch {
	case d == nil && !strings.Contains(name, "."):
		return nil, Unknown(name)
	case d != nil && d.Fixed:
		return nil, sqlerr.New(sqlerr.CantChangeRuntimeParam, "parameter %q cannot be changed", d.Name)
	case IsFixedAtLogin(name) && (scope == Session || scope == Local):
		return nil, sqlerr.New(sqlerr.CantChangeRuntimeParam, "parameter %q cannot be set after connection start", d.Name)
	}
	return d, nil
}

func (v *Variables) store(scope Scope, name, text string) {
	// The strings may be parts of a long statement, which they must not keep in memory.
	key, text := strings.Clone(strings.ToLower(name)), strings.Clone(text)
	before := v.sizeOf(key)
	switch scope {
	case DryRun:
		return
	case Startup:
		v.startup[key] = text
	case Local:
		v.unshare()
		v.local[key] = text
	case Session:
		v.unshare()
		v.session[key] = text
		delete(v.local, key)
	}
	v.size += v.sizeOf(key) - before
	// The roles decide who may make the next change, so they never wait.
	if v.allocated += Size(key, text); v.isChanging && key == "session_authorization" {
		values := *v.Values()
		values.SessionUser = v.text(key)
		v.publish(&values)
	} else if !v.isChanging || IsRole(key) {
		v.rebuild()
	}
}

// entryBytes is about what a map needs for one parameter.
const entryBytes = 64

// Size estimates the memory that setting a parameter takes.
func Size(name, text string) int64 { return int64(entryBytes + len(name) + len(text)) }

// sizeOf returns one parameter's part of v.size.
func (v *Variables) sizeOf(key string) (bytes int64) {
	for _, scope := range []map[string]string{v.local, v.session} {
		if text, ok := scope[key]; ok {
			bytes += Size(key, text)
		}
	}
	return bytes
}

// recount is rebuild after a change that has not kept v.size up to date.
func (v *Variables) recount() {
	v.size = 0
	for _, scope := range []map[string]string{v.local, v.session} {
		for key, text := range scope {
			v.size += Size(key, text)
		}
	}
	v.rebuild()
}

// ResetAll is RESET ALL: it resets all parameters except those that name the session's roles. It
// resets those of the audit trail only for a superuser.
func (v *Variables) ResetAll(isSuperuser bool) {
	v.unshare()
	for _, scope := range []map[string]string{v.local, v.session} {
		for key := range scope {
			if IsRole(key) || !isSuperuser && IsForAudit(key) {
				continue
			}
			delete(scope, key)
			if _, hasResetValue := v.ResetValue(key); !hasResetValue {
				v.session[key] = "" // a placeholder stays known
			}
		}
	}
	v.recount()
}

// ResetRoles returns the session to the roles that it started with.
func (v *Variables) ResetRoles() {
	v.unshare()
	for _, scope := range []map[string]string{v.local, v.session} {
		delete(scope, "role")
		delete(scope, "session_authorization")
	}
	v.recount()
}

// EndTransaction drops the values of SET LOCAL, and reports whether there were any.
func (v *Variables) EndTransaction() bool {
	if len(v.local) == 0 {
		return false
	}
	v.local = map[string]string{}
	v.recount()
	return true
}

// Snapshot is the state that a rollback restores. It can be restored any number of times.
type Snapshot struct {
	session, local map[string]string
	values         *Values
}

// Save returns the current state, without copying it.
func (v *Variables) Save() Snapshot {
	v.shared = true
	return Snapshot{session: v.session, local: v.local, values: v.Values()}
}

// Restore returns to a saved state, and reports whether a parameter was set since.
func (v *Variables) Restore(s Snapshot) bool {
	v.session, v.local, v.shared = s.session, s.local, true
	v.size = s.values.bytes
	if s.values.system != v.system { // a rollback does not undo ALTER SYSTEM
		v.rebuild()
		return true
	}
	return v.publish(s.values)
}

// RestoreLocal takes back what SET LOCAL has done to one parameter since a saved state. As at the
// end of a function with a SET clause, a value that a plain SET has stored since then stays.
func (v *Variables) RestoreLocal(s Snapshot, name string) {
	key := strings.ToLower(name)
	v.unshare()
	if text, ok := s.local[key]; ok && v.session[key] == s.session[key] {
		v.local[key] = text
	} else {
		delete(v.local, key)
	}
	v.recount()
}

// Changes returns a number that grows whenever a parameter is set or reset.
func (v *Variables) Changes() uint64 { return v.changes }

// unshare precedes each change of session and local.
func (v *Variables) unshare() {
	v.changes++
	if v.shared {
		v.allocated += entryBytes * int64(len(v.session)+len(v.local))
		v.session, v.local, v.shared = maps.Clone(v.session), maps.Clone(v.local), false
	}
}
