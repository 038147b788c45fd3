package connstring

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// ErrOption marks an option that cannot be honoured. Unlike other errors of Parse, it never quotes a password.
var ErrOption = errors.New("unsupported connection option")

// variables returns the options that libpq takes from the environment and pgx does not, by their variables.
func variables() map[string]string {
	return map[string]string{
		"PGGSSENCMODE": "gssencmode", "PGHOSTADDR": "hostaddr", "PGLOADBALANCEHOSTS": "load_balance_hosts", "PGREQUIREPEER": "requirepeer",
		"PGSSLCRL": "sslcrl", "PGSSLCRLDIR": "sslcrldir",
		"PGSSLMINPROTOCOLVERSION": "ssl_min_protocol_version", "PGSSLMAXPROTOCOLVERSION": "ssl_max_protocol_version",
	}
}

// Parse is pgconn.ParseConfig with libpq's other options. It refuses an option if ignoring it would make
// the connection less secure, or lead to another server. The string overrides the environment.
func Parse(dsn string) (*pgconn.Config, error) {
	config, err := pgconn.ParseConfig(dsn)
	if err != nil {
		return nil, err
	}
	origins := map[string]string{}
	for variable, name := range variables() {
		if _, isGiven := config.RuntimeParams[name]; !isGiven && os.Getenv(variable) != "" {
			config.RuntimeParams[name], origins[name] = os.Getenv(variable), ", from the variable "+variable
		}
	}
	dialer := &net.Dialer{Timeout: config.ConnectTimeout, KeepAliveConfig: net.KeepAliveConfig{Enable: true}}
	for name, value := range config.RuntimeParams {
		ok := true
		switch name {
		case "keepalives", "keepalives_idle", "keepalives_interval", "keepalives_count":
			ok = setKeepAlive(dialer, name, value)
		case "ssl_min_protocol_version", "ssl_max_protocol_version":
			ok = limitTLS(config, name, value)
		case "gssencmode":
			ok = value == "disable" || value == "prefer"
		case "load_balance_hosts":
			ok = value == "disable"
		case "hostaddr", "requirepeer", "sslcrl", "sslcrldir":
			ok = false
		case "fallback_application_name", "gssdelegation", "gsslib", "sslcompression", "tcp_user_timeout":
		default:
			continue
		}
		if !ok && value != "" { // an empty value stands for the default
			return nil, fmt.Errorf("%w %s=%s%s", ErrOption, name, value, origins[name])
		}
		delete(config.RuntimeParams, name)
	}
	config.DialFunc = dialer.DialContext
	return config, nil
}

func setKeepAlive(dialer *net.Dialer, name, value string) (ok bool) {
	n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 32)
	if err != nil {
		return false
	}
	switch probes := &dialer.KeepAliveConfig; name {
	case "keepalives_idle":
		probes.Idle = time.Duration(n) * time.Second
	case "keepalives_interval":
		probes.Interval = time.Duration(n) * time.Second
	case "keepalives_count":
		probes.Count = int(n)
	default:
		// Without a negative KeepAlive, the dialer would fall back to its default probes.
		probes.Enable, dialer.KeepAlive = n != 0, -1
	}
	return true
}

func limitTLS(config *pgconn.Config, name, value string) (ok bool) {
	version, ok := map[string]uint16{
		"tlsv1": tls.VersionTLS10, "tlsv1.1": tls.VersionTLS11, "tlsv1.2": tls.VersionTLS12, "tlsv1.3": tls.VersionTLS13,
	}[strings.ToLower(value)]
	for _, host := range append([]*pgconn.FallbackConfig{{TLSConfig: config.TLSConfig}}, config.Fallbacks...) {
		switch {
		case host.TLSConfig == nil:
		case name == "ssl_min_protocol_version":
			host.TLSConfig.MinVersion = version
		default:
			host.TLSConfig.MaxVersion = version
		}
	}
	return ok
}
