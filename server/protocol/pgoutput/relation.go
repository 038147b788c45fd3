package pgoutput

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// firstUserOID is PostgreSQL's lowest OID of a type that is not built in.
const firstUserOID = 10000

// columnsOf returns a table's replica identity, its published columns, and those of them that are in the
// identity. As in PostgreSQL 15, generated columns are not published.
func columnsOf(t *schema.Table) (identity schema.ReplicaIdentity, sent, inIdentity []int) {
	identity, all := t.IdentityColumns()
	for o := range t.Columns {
		if t.Columns[o].Generated {
			continue
		}
		if sent = append(sent, o); slices.Contains(all, o) {
			inIdentity = append(inIdentity, o)
		}
	}
	return identity, sent, inIdentity
}

// describe returns the Type messages of a table's columns, and then its Relation message.
func describe(t *schema.Table) (messages [][]byte) {
	identity, sent, inIdentity := columnsOf(t)
	relation := append(appendName([]byte{'R'}, uint32(t.ID), t.Namespace, t.Name), identity.Letter())
	relation = binary.BigEndian.AppendUint16(relation, uint16(len(sent)))
	for _, o := range sent {
		c, flags := &t.Columns[o], byte(0)
		if slices.Contains(inIdentity, o) {
			flags = 1
		}
		modifier := c.Type.Mod
		if c.Type.Domain != nil || c.Type.IsVector() {
			modifier = -1
		}
		relation = append(append(append(relation, flags), c.Name...), 0)
		relation = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(relation, c.Type.OID()), uint32(modifier))
		if c.Type.OID() >= firstUserOID {
			messages = append(messages, typeMessage(c.Type))
		}
	}
	return append(messages, relation)
}

// typeMessage names a type, or the base type of a domain. The schema pg_catalog is left out.
func typeMessage(t types.Type) []byte {
	named, namespace := t, ""
	if t.IsDomain() {
		named = t.Base()
	}
	if def := cmp.Or(named.Domain, named.Def); def != nil {
		namespace = def.Namespace
	} else if named.OID() >= firstUserOID {
		namespace = "public" // the type of an extension
	}
	return appendName([]byte{'Y'}, t.OID(), namespace, named.Udt())
}

func appendName(b []byte, oid uint32, namespace, name string) []byte {
	return append(binary.BigEndian.AppendUint32(b, oid), namespace+"\x00"+name+"\x00"...)
}
