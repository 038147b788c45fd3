package settings

import (
	"math"
	"strconv"
	"time"

	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/protocol/socket"
)

// connectionSettings say how a session finds out that its client has gone. They accept some values that
// PostgreSQL refuses, because roles and databases may have those stored. Such a value means the default.
func connectionSettings() (list []Definition) {
	add := func(name string, check func(name string) func(string) (string, error), description string) {
		list = append(list, Definition{Name: name, Default: "0", check: check(name), Description: description})
	}
	duration := func(name string) func(string) (string, error) { return millisecondsFrom(name, -1) }
	count := func(name string) func(string) (string, error) { return integer(name, 0, math.MaxInt32) }
	add("client_connection_check_interval", duration, "Sets the time interval between checks for disconnection while running queries.")
	add("tcp_keepalives_count", count, "Maximum number of TCP keepalive retransmits.")
	add("tcp_keepalives_idle", quantity, "Time between issuing TCP keepalives.")
	add("tcp_keepalives_interval", quantity, "Time between TCP keepalive retransmits.")
	add("tcp_user_timeout", duration, "TCP user timeout.")
	return list
}

func (v *Variables) clientChecks() pgwire.ClientChecks {
	return pgwire.ClientChecks{
		Interval: max(v.duration("client_connection_check_interval"), 0),
		Probes: socket.Probes{
			Idle:        v.seconds("tcp_keepalives_idle"),
			Interval:    v.seconds("tcp_keepalives_interval"),
			Count:       checked(strconv.Atoi(v.text("tcp_keepalives_count"))),
			UserTimeout: max(v.duration("tcp_user_timeout"), 0),
		},
	}
}

// seconds returns a quantity whose default unit is the second, or 0 if it is no duration.
func (v *Variables) seconds(name string) time.Duration {
	text := v.text(name)
	if _, unit, _ := split(text); unit == "" {
		text += "s"
	}
	ms, _ := parseMilliseconds(text)
	return time.Duration(min(max(ms, 0), math.MaxInt32)) * time.Millisecond
}
