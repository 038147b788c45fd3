package syscat

import (
	"regexp"
	"strings"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// aclItem matches grantee=privileges/grantor.
var aclItem = regexp.MustCompile(`^((?:"[^"]*")+|[^="]*)=((?:[arwdDxtXUCTcm]\*?)*)/((?:"[^"]*")+|[^"]+)$`)

var privilegeWords = map[rune]string{
	'a': "INSERT", 'r': "SELECT", 'w': "UPDATE", 'd': "DELETE", 'D': "TRUNCATE", 'x': "REFERENCES", 't': "TRIGGER",
	'X': "EXECUTE", 'U': "USAGE", 'C': "CREATE", 'T': "TEMPORARY", 'c': "CONNECT", 'm': "MAINTAIN",
}

// explodeACL is aclexplode. Fasti represents the type aclitem as text.
func (r *Reader) explodeACL(q *op.Context, args []vector.Datum, add func([]vector.Datum) error) error {
	for _, item := range elements(value.Text(types.Of(types.Text).Array(), args[0], value.Default())) {
		parts := aclItem.FindStringSubmatch(item)
		if parts == nil {
			return sqlerr.New(sqlerr.InvalidTextRepresentation, "invalid input syntax for type aclitem: \"%s\"", item)
		}
		var grantee uint32 // PUBLIC
		grantor, err := r.with(q).NameOID(types.Regrole, parts[3])
		if err == nil && parts[1] != "" {
			grantee, err = r.with(q).NameOID(types.Regrole, parts[1])
		}
		for i, letter := range parts[2] {
			if err == nil && letter != '*' {
				grantable := strings.HasPrefix(parts[2][i+1:], "*")
				err = add([]vector.Datum{number(grantor), number(grantee), text(privilegeWords[letter]), vector.BoolDatum(grantable)})
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}
