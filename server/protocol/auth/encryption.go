package auth

import (
	"cmp"
	"crypto/tls"
	"crypto/x509/pkix"
	"fmt"
	"strings"
)

// Encryption describes the TLS of a connection in OpenSSL's words, for pg_stat_ssl. It is zero without TLS.
type Encryption struct {
	Version, Cipher string
	Bits            int32
	// These are empty unless the client has shown a valid certificate. ClientSerial is decimal.
	ClientDN, ClientSerial, IssuerDN string
}

// DescribeEncryption returns the Encryption of a connection. authority may be nil.
func DescribeEncryption(state *tls.ConnectionState, authority *Authority) Encryption {
	e := Encryption{Version: strings.Replace(tls.VersionName(state.Version), " ", "v", 1), Cipher: tls.CipherSuiteName(state.CipherSuite), Bits: 256}
	if strings.Contains(e.Cipher, "_128_") {
		e.Bits = 128
	}
	if state.Version < tls.VersionTLS13 {
		e.Cipher = strings.NewReplacer("TLS_", "", "WITH_", "", "AES_", "AES", "CBC_", "", "POLY1305_SHA256", "POLY1305", "_", "-").Replace(e.Cipher)
	}
	if authority == nil {
		return e
	}
	// The handshake accepts any certificate, so a client could otherwise appear under any name.
	if _, err := authority.Verify(state.PeerCertificates); err == nil {
		c := state.PeerCertificates[0]
		e.ClientDN, e.ClientSerial, e.IssuerDN = distinguishedName(&c.Subject), c.SerialNumber.String(), distinguishedName(&c.Issuer)
	}
	return e
}

// distinguishedName returns a name such as /O=shop/CN=ann. Like PostgreSQL, it keeps the first 63 bytes.
func distinguishedName(name *pkix.Name) string {
	var text strings.Builder
	for _, attribute := range name.Names {
		key, _, _ := strings.Cut(pkix.RDNSequence{{attribute}}.String(), "=")
		key = cmp.Or(map[string]string{"1.2.840.113549.1.9.1": "emailAddress", "0.9.2342.19200300.100.1.25": "DC"}[key], key)
		fmt.Fprintf(&text, "/%s=%v", key, attribute.Value)
	}
	return strings.ToValidUTF8(strings.ReplaceAll(text.String()[:min(text.Len(), 63)], "\x00", ""), "")
}
