package system

import (
	"crypto/rand"
	"encoding/binary"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
)

func random(e *kernel.Env, out *vector.Vector, _ []*vector.Vector, rows vector.Rows) error {
	e.Q.Session.Random.Draw(out.F64, rows)
	return nil
}

// setseed makes the session's random numbers repeat. Errors: 22023.
func setseed(e *kernel.Env, _ *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	m := kernel.Mask(args[0])
	for _, i := range rows.Selection() {
		seed := args[0].F64[int(i)&m]
		if !(seed >= -1 && seed <= 1) {
			return sqlerr.New(sqlerr.InvalidParameterValue, "setseed parameter %s is out of allowed range [-1,1]", kernel.FormatFloat(seed))
		}
		e.Q.Session.Random.Seed(seed)
	}
	return nil
}

// randomUUID makes version 4 UUIDs.
func randomUUID(_ *kernel.Env, out *vector.Vector, _ []*vector.Vector, rows vector.Rows) error {
	var b [16]byte
	for i := range rows.N {
		rand.Read(b[:])
		b[6] = b[6]&0x0f | 0x40
		b[8] = b[8]&0x3f | 0x80
		out.W128[i] = [2]uint64{binary.BigEndian.Uint64(b[:]), binary.BigEndian.Uint64(b[8:])}
	}
	return nil
}

// sessionText is a kernel of what the session knows; ok false gives NULL.
func sessionText(f func(e *kernel.Env) (s string, ok bool)) kernel.Func {
	return func(e *kernel.Env, out *vector.Vector, _ []*vector.Vector, rows vector.Rows) error {
		s, ok := f(e)
		for i := range rows.N {
			if !ok {
				kernel.SetNull(out, i, rows.N)
				continue
			}
			at := len(out.Arena)
			out.Arena = append(out.Arena, s...)
			kernel.EndValue(out, i, at)
		}
		return nil
	}
}

func currentUser(e *kernel.Env) (string, bool) { return e.Q.Session.User, true }

func sessionUser(e *kernel.Env) (string, bool) { return e.Q.Session.SessionUser, true }

func sessionDatabase(e *kernel.Env) (string, bool) { return e.Q.Session.Database, true }

func sessionVersion(e *kernel.Env) (string, bool) { return e.Q.Session.Version, true }

func sessionQuery(e *kernel.Env) (string, bool) { return e.Q.Session.Query, e.Q.Session.Query != "" }

func backendPID(e *kernel.Env, out *vector.Vector, _ []*vector.Vector, rows vector.Rows) error {
	kernel.Fill(out.I32, rows.N, e.Q.Session.BackendPID)
	return nil
}

// currentSetting is current_setting(name [, missing_ok]).
func currentSetting(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x := kernel.SpansOf(args[0])
	for _, i := range rows.Selection() {
		name := string(x.Get(int(i)))
		s, ok := "", false
		if e.Q.Session.Setting != nil {
			s, ok = e.Q.Session.Setting(name)
		}
		if !ok {
			if len(args) > 1 && args[1].Bool(int(i)) {
				kernel.SetNull(out, int(i), rows.N)
				continue
			}
			return sqlerr.New(sqlerr.UndefinedObject, `unrecognized configuration parameter "%s"`, name)
		}
		at := len(out.Arena)
		out.Arena = append(out.Arena, s...)
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

// typeOf is pg_typeof: the type is known where the call stands.
func typeOf(s kernel.Site) kernel.Func {
	oid := int32(s.Args[0].OID())
	return func(_ *kernel.Env, out *vector.Vector, _ []*vector.Vector, rows vector.Rows) error {
		kernel.Fill(out.I32, rows.N, oid)
		return nil
	}
}

// countNulls is num_nulls, or num_nonnulls when want is false.
func countNulls(want bool) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		for i := range rows.N {
			n := int32(0)
			for _, a := range args {
				if a.IsNull(i) == want {
					n++
				}
			}
			out.I32[i] = n
		}
		return nil
	}
}

func never(_ *kernel.Env, out *vector.Vector, _ []*vector.Vector, _ vector.Rows) error {
	clear(out.Bits)
	return nil
}

// countNullsSpread is countNulls over the elements of an array.
func countNullsSpread(want bool) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		for _, r := range rows.Selection() {
			i := int(r)
			out.I32[i] = 0
			if args[0].IsNull(i) {
				kernel.SetNull(out, i, rows.N)
				continue
			}
			a, err := kernel.ArrayAt(args[0], i)
			if err != nil {
				return err
			}
			for k := range a.Len() {
				if a.IsNull(k) == want {
					out.I32[i]++
				}
			}
		}
		return nil
	}
}
