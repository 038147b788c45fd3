package text

import (
	"crypto/hmac"
	"crypto/md5"
	"crypto/rand"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/binary"
	"hash"
	"strings"

	"github.com/google/uuid"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// cryptoEntries are the functions of pgcrypto and uuid-ossp.
func cryptoEntries() kernel.Table {
	return kernel.Table{
		"digest(text,text)":           kernel.Row(namedDigest),
		"digest(bytea,text)":          kernel.Row(namedDigest),
		"hmac(text,text,text)":        kernel.Row(namedDigest),
		"hmac(bytea,bytea,text)":      kernel.Row(namedDigest),
		"gen_random_bytes(int4)":      kernel.Row(randomBytes),
		"uuid_nil()":                  kernel.Bulk(fixedUUID(uuid.Nil)),
		"uuid_ns_dns()":               kernel.Bulk(fixedUUID(uuid.NameSpaceDNS)),
		"uuid_ns_url()":               kernel.Bulk(fixedUUID(uuid.NameSpaceURL)),
		"uuid_ns_oid()":               kernel.Bulk(fixedUUID(uuid.NameSpaceOID)),
		"uuid_ns_x500()":              kernel.Bulk(fixedUUID(uuid.NameSpaceX500)),
		"uuid_generate_v1()":          kernel.Row(timeUUID),
		"uuid_generate_v1mc()":        kernel.Row(timeUUID),
		"uuid_generate_v3(uuid,text)": kernel.Row(nameUUID(uuid.NewMD5)),
		"uuid_generate_v5(uuid,text)": kernel.Row(nameUUID(uuid.NewSHA1)),
		"uuid_send(uuid)":             kernel.Row(sendUUID),
	}
}

var hashesByName = map[string]func() hash.Hash{
	"md5": md5.New, "sha1": sha1.New, "sha224": sha256.New224, "sha256": sha256.New, "sha384": sha512.New384, "sha512": sha512.New,
}

// namedDigest is digest(data, algorithm) and hmac(data, key, algorithm).
func namedDigest(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	for _, row := range rows.Selection() {
		i := int(row)
		name := string(args[len(args)-1].Bytes(i))
		start := hashesByName[strings.ToLower(name)]
		if start == nil {
			return sqlerr.New(sqlerr.InvalidParameterValue, "Cannot use \"%s\": No such hash algorithm", name)
		}
		h, at := start(), len(out.Arena)
		if len(args) == 3 {
			h = hmac.New(start, args[1].Bytes(i))
		}
		if err := e.EachChunk(args[0].Bytes(i), func(part []byte) { h.Write(part) }); err != nil {
			return err
		}
		out.Arena = h.Sum(out.Arena)
		kernel.EndValue(out, i, at)
	}
	return nil
}

func randomBytes(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	const externalRoutineInvocationException = "39000"
	var buffer [1024]byte // pgcrypto's limit
	for _, i := range rows.Selection() {
		n := int(args[0].Int(int(i)))
		if n < 1 || n > len(buffer) {
			return sqlerr.New(externalRoutineInvocationException, "Length not in range")
		}
		if err := e.Reserve(out, n); err != nil {
			return err
		}
		rand.Read(buffer[:n])
		out.Arena = append(out.Arena, buffer[:n]...)
		kernel.EndValue(out, int(i), len(out.Arena)-n)
	}
	return nil
}

func uuidWord(u uuid.UUID) [2]uint64 {
	return [2]uint64{binary.BigEndian.Uint64(u[:]), binary.BigEndian.Uint64(u[8:])}
}

func uuidAt(v *vector.Vector, i int) (u uuid.UUID) {
	binary.BigEndian.PutUint64(u[:], v.Word(i)[0])
	binary.BigEndian.PutUint64(u[8:], v.Word(i)[1])
	return u
}

func fixedUUID(u uuid.UUID) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, _ []*vector.Vector, rows vector.Rows) error {
		for i := range rows.N {
			out.W128[i] = uuidWord(u)
		}
		return nil
	}
}

// timeUUID makes UUIDs of version 1. Their node is a random multicast address, because several
// nodes of a cluster can share a network interface.
func timeUUID(_ *kernel.Env, out *vector.Vector, _ []*vector.Vector, rows vector.Rows) error {
	const node = 10 // the offset of the address
	for _, i := range rows.Selection() {
		u, err := uuid.NewUUID()
		if err != nil {
			return err
		}
		rand.Read(u[node:])
		u[node] |= 3
		out.W128[i] = uuidWord(u)
	}
	return nil
}

func nameUUID(derive func(uuid.UUID, []byte) uuid.UUID) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		for _, i := range rows.Selection() {
			out.W128[i] = uuidWord(derive(uuidAt(args[0], int(i)), args[1].Bytes(int(i))))
		}
		return nil
	}
}

func sendUUID(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	for _, i := range rows.Selection() {
		u := uuidAt(args[0], int(i))
		out.Arena = append(out.Arena, u[:]...)
		kernel.EndValue(out, int(i), len(out.Arena)-len(u))
	}
	return nil
}
