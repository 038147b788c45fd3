package replication

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// maxProtocolVersion is that of PostgreSQL 18. The later versions only add messages, which a server need not send.
const maxProtocolVersion = 4

var listItemPattern = regexp.MustCompile(`"(?:[^"]|"")+"|[^\s,"]+|\S`)

// publicationsOf checks the options for pgoutput, and returns the names of the publications.
func publicationsOf(options map[string]string) (names []string, err error) {
	for _, name := range slices.Sorted(maps.Keys(options)) {
		switch text := options[name]; {
		case name == "proto_version", name == "publication_names":
		// No change has an origin, and there are no unfinished transactions to send.
		case name == "origin" && (text == "any" || text == "none"), name == "streaming" && text == "parallel":
		case name == "streaming", name == "messages":
			_, err = boolOption(name, text)
		case name == "binary", name == "two_phase":
			err = refuseIfOn(name, text)
		default:
			err = sqlerr.NotSupported("the pgoutput option %s '%s'", name, text)
		}
		if err != nil {
			return nil, err
		}
	}
	switch version, err := strconv.ParseUint(cmp.Or(options["proto_version"], "0"), 10, 32); {
	case err != nil:
		return nil, sqlerr.New(sqlerr.InvalidParameterValue, "invalid proto_version")
	case version < 1 || version > maxProtocolVersion:
		return nil, sqlerr.NotSupported("proto_version %d", version)
	}
	return splitNames(options["publication_names"])
}

func splitNames(list string) (names []string, err error) {
	p := &parser{tokens: listItemPattern.FindAllString(list, -1)}
	if p.peek() == "" {
		return nil, sqlerr.New(sqlerr.InvalidParameterValue, "publication_names parameter missing")
	}
	for more := true; more; more = p.accept(",") {
		if token := p.peek(); token == "" || token == "," || token[0] == '"' {
			names = append(names, p.name())
		} else {
			names = append(names, foldCase(p.next())) // unlike a word of SQL, it may contain a hyphen
		}
	}
	if p.err != nil || p.peek() != "" {
		return nil, sqlerr.New(sqlerr.InvalidName, "invalid publication_names syntax")
	}
	return names, nil
}

func boolOption(name, text string) (bool, error) {
	isOn, err := value.ParseBool(text)
	if err != nil {
		return false, sqlerr.New(sqlerr.SyntaxError, "%s requires a Boolean value", name)
	}
	return isOn, nil
}

func refuseIfOn(name, text string) error {
	isOn, err := boolOption(name, text)
	if isOn {
		return sqlerr.NotSupported("the replication option %s", name)
	}
	return err
}

// snapshotModeOf checks the options of a new slot, and returns "export", "use" or "nothing".
func snapshotModeOf(options map[string]string) (mode string, err error) {
	for _, name := range slices.Sorted(maps.Keys(options)) {
		switch text := options[name]; name {
		case "snapshot":
			if mode = text; mode != "export" && mode != "use" && mode != "nothing" {
				err = sqlerr.New(sqlerr.InvalidParameterValue, "unrecognized value for CREATE_REPLICATION_SLOT option \"snapshot\": \"%s\"", text)
			}
		case "failover": // every slot survives one
			_, err = boolOption(name, text)
		case "two_phase":
			err = refuseIfOn(name, text)
		default:
			err = sqlerr.NotSupported("the slot option %s", name)
		}
		if err != nil {
			return "", err
		}
	}
	return cmp.Or(mode, "export"), nil
}
