package readapi

import (
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/sql/sqlerr"
)

func TestRefuse(t *testing.T) {
	require.Equal(t, &Refusal{http.StatusBadRequest, "no such function"}, Refuse(http.StatusBadRequest, errors.New("no such function")))

	// Prometheus's engine wraps the errors of the storage, which must keep their status.
	for _, own := range []error{&Refusal{http.StatusRequestEntityTooLarge, "too large"}, sqlerr.New(sqlerr.InsufficientPrivilege, "denied")} {
		require.ErrorIs(t, Refuse(http.StatusBadRequest, fmt.Errorf("expanding series: %w", own)), own)
	}
}
