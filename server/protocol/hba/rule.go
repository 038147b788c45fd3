package hba

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// The methods, as Rule.Method has them.
const (
	Trust  = "trust"
	Reject = "reject"
	SCRAM  = "scram-sha-256"
	Cert   = "cert"
)

// The values of the option clientcert.
const (
	VerifyCA   = "verify-ca"
	VerifyFull = "verify-full"
)

// Rule is one line of the file. If Err is set, only Line is valid.
type Rule struct {
	Line int
	Err  error
	// Type is local, host, hostssl, hostnossl, hostgssenc or hostnogssenc.
	Type             string
	Databases, Users []Token
	// Host is all, samehost, samenet or localhost. If it is empty and Type is not local, Address and Mask are set.
	Host          string
	Address, Mask netip.Addr
	// WrittenMethod differs from Method for md5 and password. Those become SCRAM, because only its verifiers
	// are stored and it never reveals the password. An unsupported method on a line that cannot match becomes Reject.
	Method, WrittenMethod string
	// ClientCert is empty if the client needs no certificate. It is VerifyFull for the method Cert.
	ClientCert string
}

// ruleParser holds the fields of a line that have not been read yet.
type ruleParser struct {
	fields [][]Token
	// hasSocket says that the node has a Unix socket, without which no client matches a local line.
	hasSocket bool
}

func parseRule(l line, hasSocket bool) Rule {
	r, p := Rule{Line: l.number}, &ruleParser{fields: l.fields, hasSocket: hasSocket}
	err := l.err
	for _, step := range []func(*Rule) error{p.connectionType, p.names, p.address, p.method, p.options} {
		if err == nil {
			err = step(&r)
		}
	}
	if err != nil {
		return Rule{Line: l.number, Err: err}
	}
	return r
}

// list takes the next field. what names it in an error.
func (p *ruleParser) list(what string) ([]Token, error) {
	if len(p.fields) == 0 {
		return nil, fmt.Errorf("end-of-line before %s", what)
	}
	field := p.fields[0]
	p.fields = p.fields[1:]
	return field, nil
}

// single takes a field that cannot be a list. PostgreSQL has two names for each.
func (p *ruleParser) single(ifMissing, ifSeveral string) (Token, error) {
	field, err := p.list(ifMissing)
	if err != nil {
		return Token{}, err
	}
	if len(field) > 1 {
		return Token{}, fmt.Errorf("multiple values specified for %s", ifSeveral)
	}
	return field[0], nil
}

func (p *ruleParser) connectionType(r *Rule) error {
	t, err := p.single("connection type", "connection type")
	switch r.Type = t.Text; r.Type {
	case "local", "host", "hostssl", "hostnossl", "hostgssenc", "hostnogssenc":
		return nil
	case "include", "include_if_exists", "include_dir":
		return fmt.Errorf("\"%s\" is not supported", r.Type)
	}
	if err != nil {
		return err
	}
	return fmt.Errorf("invalid connection type \"%s\"", r.Type)
}

func (p *ruleParser) names(r *Rule) (err error) {
	if r.Databases, err = p.list("database specification"); err != nil {
		return err
	}
	if r.Users, err = p.list("role specification"); err != nil {
		return err
	}
	for _, t := range slices.Concat(r.Databases, r.Users) {
		if strings.HasPrefix(t.Text, "/") {
			return fmt.Errorf("regular expression \"%s\" is not supported", t.Text)
		}
	}
	return nil
}

func (p *ruleParser) address(r *Rule) error {
	if r.Type == "local" {
		return nil
	}
	t, err := p.single("IP address specification", "host address")
	if err != nil {
		return err
	}
	if t.is("all") || t.is("samehost") || t.is("samenet") || strings.EqualFold(t.Text, "localhost") {
		r.Host = strings.ToLower(t.Text)
		return nil
	}
	host, bits, hasBits := strings.Cut(t.Text, "/")
	address, err := parseAddress(host)
	switch r.Address = address.WithZone(""); {
	case err != nil && hasBits:
		return fmt.Errorf("specifying both host name and CIDR mask is invalid: \"%s\"", t.Text)
	case err != nil:
		return fmt.Errorf("host name \"%s\" is not supported; give an IP address range", t.Text)
	case !hasBits:
		return p.mask(r)
	}
	n, err := strconv.Atoi(bits)
	if err != nil || n < 0 || n > address.BitLen() {
		return fmt.Errorf("invalid CIDR mask in address \"%s\"", t.Text)
	}
	r.Mask, _ = netip.AddrFromSlice(net.CIDRMask(n, address.BitLen()))
	return nil
}

// parseAddress also reads the forms of inet_aton, as PostgreSQL does: numbers can be octal or hexadecimal,
// and the last one fills the remaining bytes. So 0 is 0.0.0.0, and 127.1 is 127.0.0.1.
func parseAddress(text string) (netip.Addr, error) {
	parts := strings.Split(text, ".")
	if len(parts) > 4 || strings.Contains(text, ":") {
		return netip.ParseAddr(text)
	}
	var address uint64
	for i, part := range parts {
		bits, base := 8, 10
		if i == len(parts)-1 {
			bits = 32 - 8*i
		}
		if digits, ok := strings.CutPrefix(strings.ToLower(part), "0x"); ok {
			part, base = digits, 16
		} else if strings.HasPrefix(part, "0") {
			base = 8
		}
		n, err := strconv.ParseUint(part, base, bits)
		if err != nil {
			return netip.Addr{}, err
		}
		address = address<<bits | n
	}
	return netip.AddrFrom4([4]byte(binary.BigEndian.AppendUint32(nil, uint32(address)))), nil
}

func (p *ruleParser) mask(r *Rule) error {
	t, err := p.single("netmask specification", "netmask")
	if err != nil {
		return err
	}
	if r.Mask, err = parseAddress(t.Text); err != nil {
		return fmt.Errorf("invalid IP mask \"%s\": Name or service not known", t.Text)
	}
	if r.Mask = r.Mask.WithZone(""); r.Mask.BitLen() != r.Address.BitLen() {
		return errors.New("IP address and mask do not match")
	}
	return nil
}

func (p *ruleParser) method(r *Rule) error {
	t, err := p.single("authentication method", "authentication type")
	if err != nil {
		return err
	}
	switch r.Method, r.WrittenMethod = t.Text, t.Text; t.Text {
	case Trust, Reject, SCRAM:
	case "md5", "password":
		r.Method = SCRAM
	case Cert:
		if r.ClientCert = VerifyFull; r.Type != "hostssl" {
			return errors.New("cert authentication is only supported on hostssl connections")
		}
	case "ident", "peer", "gss", "sspi", "pam", "bsd", "ldap", "radius", "oauth":
		if r.Type != "local" && r.Type != "hostgssenc" {
			return fmt.Errorf("authentication method \"%s\" is not supported", t.Text)
		}
		if r.Type == "local" && p.hasSocket {
			return fmt.Errorf("authentication method \"%s\" is not supported; choose another, or start without --socket", t.Text)
		}
		// Debian's stock file has such lines. Their options, such as map, belong to the method.
		r.Method, p.fields = Reject, nil
	default:
		return fmt.Errorf("invalid authentication method \"%s\"", t.Text)
	}
	return nil
}

func (p *ruleParser) options(r *Rule) error {
	for _, t := range slices.Concat(p.fields...) {
		switch name, value, ok := strings.Cut(t.Text, "="); {
		case !ok:
			return fmt.Errorf("authentication option not in name=value format: %s", t.Text)
		case name == "map", name == "clientname" && value == "DN":
			return fmt.Errorf("authentication option \"%s\" is not supported", t.Text)
		case name != "clientcert" && name != "clientname":
			return fmt.Errorf("unrecognized authentication option name: \"%s\"", name)
		case r.Type != "hostssl":
			return fmt.Errorf("%s can only be configured for \"hostssl\" rows", name)
		case name == "clientname" && value == "CN": // the default
		case name == "clientname", value != VerifyCA && value != VerifyFull:
			return fmt.Errorf("invalid value for %s: \"%s\"", name, value)
		case r.Method == Cert && value != VerifyFull:
			return errors.New("clientcert can only be set to \"verify-full\" when using \"cert\" authentication")
		default:
			r.ClientCert = value
		}
	}
	return nil
}
