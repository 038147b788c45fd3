package session

import (
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// compileProcedural compiles a function in PL/pgSQL.
func compileProcedural(routine.Runtime, *routine.Function) (routine.Program, error) {
	return nil, sqlerr.NotSupported("LANGUAGE plpgsql")
}
