package system

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/sql/function"
)

// Entries returns the functions that ask the session, its sequences or the catalog.
func Entries() kernel.Table {
	return kernel.Merge(systemEntries(), catalogEntries(), managerEntries(), randomEntries(), uuidEntries())
}

func systemEntries() kernel.Table {
	return kernel.Table{
		"random()":                      kernel.Bulk(random),
		function.PolicyViolation:        kernel.Row(kernelPolicyViolation),
		"setseed(float8)":               kernel.Row(setseed),
		"gen_random_uuid()":             kernel.Bulk(randomUUID),
		"uuid_generate_v4()":            kernel.Bulk(randomUUID),
		"pg_sleep(float8)":              kernel.Row(sleep),
		"pg_sleep_for(interval)":        kernel.Row(sleepFor),
		"pg_sleep_until(timestamptz)":   kernel.Row(sleepUntil),
		"pg_column_size(any)":           kernel.Bound(columnSize),
		"current_query()":               kernel.Row(sessionText(sessionQuery)),
		"version()":                     kernel.Row(sessionText(sessionVersion)),
		"current_database()":            kernel.Row(sessionText(sessionDatabase)),
		"current_catalog()":             kernel.Row(sessionText(sessionDatabase)),
		"current_user()":                kernel.Row(sessionText(currentUser)),
		"current_role()":                kernel.Row(sessionText(currentUser)),
		"session_user()":                kernel.Row(sessionText(sessionUser)),
		"user()":                        kernel.Row(sessionText(currentUser)),
		"pg_backend_pid()":              kernel.Bulk(backendPID),
		"fasti_sequence(regclass,text)": kernel.Row(sequenceAt),
		"fasti_nextval(oid)":            kernel.Row(nextval),
		"fasti_currval(oid)":            kernel.Row(currval),
		"fasti_lastval()":               kernel.Row(lastval),
		"fasti_setval(oid,int8)":        kernel.Row(setval),
		"fasti_setval(oid,int8,bool)":   kernel.Row(setval),
		"current_setting(text)":         kernel.Row(currentSetting),
		"current_setting(text,bool)":    kernel.Row(currentSetting),
		"pg_typeof(any)":                {Bind: typeOf},
		"pg_is_in_recovery()":           kernel.Bulk(never),
		"num_nulls(any...)":             kernel.Bulk(countNulls(true)),
		"num_nonnulls(any...)":          kernel.Bulk(countNulls(false)),
		"num_nulls(*any)":               kernel.Row(countNullsSpread(true)),
		"num_nonnulls(*any)":            kernel.Row(countNullsSpread(false)),
	}
}
