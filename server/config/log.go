package config

import (
	"errors"
	"flag"
	"log/slog"
	"math"
	"strconv"
	"time"
)

// The formats of the log.
const (
	LogText = "text"
	LogJSON = "json"
)

// maxLogMinDuration is the largest value of the parameter log_min_duration_statement.
const maxLogMinDuration = math.MaxInt32 * time.Millisecond

func addLogFlags(set *flag.FlagSet, c *Config) {
	set.Func("log-format", "`format` of the log on standard error: text or json (default text)", func(s string) error {
		if s != LogText && s != LogJSON {
			return errors.New("must be text or json")
		}
		c.LogFormat = s
		return nil
	})
	set.Func("log-level", "lowest `level` that is logged: debug, info, warn or error (default info)", func(s string) error {
		if c.LogLevel.UnmarshalText([]byte(s)) != nil {
			c.LogLevel = slog.LevelInfo
			return errors.New("must be debug, info, warn or error")
		}
		return nil
	})
	set.StringVar(&c.LogStatement, "log-statement", "", "`class` of the statements that are logged: none, ddl, mod or all (default none)")
	set.BoolVar(&c.LogConnections, "log-connections", false, "log each login and each HTTP request")
	set.BoolVar(&c.LogDisconnections, "log-disconnections", false, "log the end of each session")
	set.Func("log-min-duration-statement", "log the statements that take at least this `duration`, such as 250ms (default none)", func(s string) (err error) {
		c.LogMinDuration, err = parseLogMinDuration(s)
		return err
	})
}

// parseLogMinDuration reads a Go duration or, as PostgreSQL does, a number of milliseconds. It
// returns nil for -1, which turns the log off.
func parseLogMinDuration(s string) (*time.Duration, error) {
	if s == "-1" {
		return nil, nil
	}
	if _, err := strconv.Atoi(s); err == nil {
		s += "ms"
	}
	d, err := time.ParseDuration(s)
	if err != nil || d < 0 || d > maxLogMinDuration {
		return nil, errors.New("must be a duration from 0 to 596h, such as 250ms, or -1")
	}
	return &d, nil
}
