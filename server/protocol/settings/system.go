package settings

import (
	"context"
	"maps"
	"strings"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	// systemPrefix is followed by a parameter's name in lower case. The value is a record with its text.
	systemPrefix        = "/system-settings/"
	systemRecordVersion = 1
	maxSystemValueBytes = 4096
)

// systemValues holds the values of ALTER SYSTEM by lower-case name. It is immutable, and nil if it was never read.
type systemValues struct{ texts map[string]string }

// valueOf returns the cluster's value of a parameter, or else the node's default.
func (s *systemValues) valueOf(key string, d *Definition) string {
	if s != nil {
		if text, ok := s.texts[key]; ok {
			return text
		}
	}
	return d.Default
}

// System stores the values of ALTER SYSTEM in the metadata, and keeps a Registry up to date with them.
// It is safe for concurrent use.
type System struct {
	registry *Registry
	store    *etcd.Store
	mirror   *etcd.Mirror[*systemValues]
}

// OpenSystem reads the stored values into registry, and follows them until Close.
func OpenSystem(ctx context.Context, store *etcd.Store, registry *Registry) (s *System, err error) {
	s = &System{registry: registry, store: store}
	s.mirror, err = etcd.NewMirror(ctx, store, etcd.Feed[*systemValues]{
		Prefixes: []string{systemPrefix},
		Reset: func(kvs []etcd.KV, _ int64) (*systemValues, error) {
			var events []etcd.Event
			for _, kv := range kvs {
				events = append(events, etcd.Event{Key: kv.Key, Value: kv.Value})
			}
			return s.publish(map[string]string{}, events), nil
		},
		Apply: func(old *systemValues, events []etcd.Event, _ int64) (*systemValues, error) {
			if len(events) == 0 {
				return old, nil
			}
			return s.publish(maps.Clone(old.texts), events), nil
		},
	})
	return s, err
}

// publish applies events to texts, and gives the result to the registry.
func (s *System) publish(texts map[string]string, events []etcd.Event) *systemValues {
	for _, e := range events {
		key := strings.TrimPrefix(e.Key, systemPrefix)
		delete(texts, key)
		// A value that this node cannot use, such as a time zone that it lacks, must not keep it from serving.
		if _, stored, err := schema.OpenRecord(e.Value, systemRecordVersion); !e.Deleted && err == nil {
			if text, err := s.registry.checkSystemValue(key, string(stored)); err == nil {
				texts[key] = text
			}
		}
	}
	values := &systemValues{texts}
	s.registry.system.Store(values)
	return values
}

// checkSystemValue returns a value of ALTER SYSTEM as SHOW prints it.
func (r *Registry) checkSystemValue(name, text string) (string, error) {
	d := r.Lookup(name)
	switch {
	case d == nil:
		return "", Unknown(name)
	case d.Fixed || IsRole(name) || d.Name == "client_encoding": // a new encoding would garble the text of open sessions
		return "", sqlerr.NotSupported("ALTER SYSTEM SET %s", d.Name)
	case len(text) > maxSystemValueBytes:
		return "", sqlerr.New(sqlerr.ProgramLimitExceeded, "a value of ALTER SYSTEM can have at most %d bytes", maxSystemValueBytes)
	}
	return d.normalize(text, d.Default)
}

// Set stores the value of a parameter. When it returns, this node's registry has the value.
func (s *System) Set(ctx context.Context, name, text string) error {
	text, err := s.registry.checkSystemValue(name, text)
	if err != nil {
		return err
	}
	record := schema.AppendRecord(nil, systemRecordVersion, func(b []byte) []byte { return append(b, text...) })
	return s.write(ctx, etcd.Put(systemPrefix+strings.ToLower(name), record))
}

// Reset removes the value of a parameter, or of all parameters if name is empty.
func (s *System) Reset(ctx context.Context, name string) error {
	switch {
	case name == "":
		return s.write(ctx, etcd.DeletePrefix(systemPrefix))
	case s.registry.Lookup(name) == nil:
		return Unknown(name)
	}
	return s.write(ctx, etcd.Delete(systemPrefix+strings.ToLower(name)))
}

func (s *System) write(ctx context.Context, op etcd.Op) error {
	return s.store.Retry(ctx, func(ctx context.Context) error {
		result, err := s.store.Txn(ctx, etcd.Txn{Then: []etcd.Op{op}})
		if err == nil {
			_, err = s.mirror.Settle(ctx, result.Rev)
		}
		return err
	})
}

// CatchUp returns when the registry has all values that any node has stored before.
func (s *System) CatchUp(ctx context.Context) error {
	_, err := s.mirror.WaitNewest(ctx)
	return err
}

// Close stops following the stored values.
func (s *System) Close() { s.mirror.Close() }
