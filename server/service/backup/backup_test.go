package backup

import (
	"encoding/json"
	"math"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
)

func TestEveryKindHasATreatment(t *testing.T) {
	for kind := schema.NamespaceObject; kind < math.MaxUint8; kind++ {
		_, err := treatmentOf(kind)
		// Validate names the number of a kind only if the kind does not exist.
		if invalid := (&schema.Object{Kind: kind}).Validate(); !strings.Contains(invalid.Error(), "object of kind") {
			require.NoError(t, err, "add the kind %s to treatmentOf", kind)
		} else {
			require.Equal(t, sqlerr.FeatureNotSupported, sqlerr.Code(err))
		}
	}
}

// TestWalkReachesEveryField fails for a new field of a descriptor in which renumber would miss IDs.
func TestWalkReachesEveryField(t *testing.T) {
	seen := map[reflect.Type]bool{reflect.TypeFor[*types.Def](): true}
	var check func(typ reflect.Type, path string)
	check = func(typ reflect.Type, path string) {
		if seen[typ] {
			return
		}
		seen[typ] = true
		switch kind := typ.Kind(); kind {
		case reflect.Pointer, reflect.Slice, reflect.Array:
			check(typ.Elem(), path)
		case reflect.Struct:
			for f := range typ.Fields() {
				require.True(t, f.IsExported(), "%s.%s", path, f.Name)
				check(f.Type, path+"."+f.Name)
			}
		default:
			require.NotContains(t, []reflect.Kind{reflect.Map, reflect.Interface}, kind, path)
		}
	}
	check(reflect.TypeFor[schema.Table](), "Table")
	check(reflect.TypeFor[schema.Object](), "Object")
}

func FuzzDecodeCatalog(f *testing.F) {
	role := &schema.Object{ID: 20000, Kind: schema.RoleObject, Name: "r", Role: &schema.Role{}}
	view := &schema.Object{ID: 20001, Kind: schema.ViewObject, Namespace: "public", Name: "v", Owner: role.ID, View: &schema.View{}}
	f.Add(schema.AppendChange(nil, &schema.Change{Objects: []*schema.Object{role, view}}))
	f.Add(schema.AppendChange(nil, &schema.Change{Objects: []*schema.Object{view}}))
	f.Fuzz(func(t *testing.T, descriptors []byte) {
		encoded, err := json.Marshal(Catalog{Descriptors: descriptors})
		require.NoError(t, err)
		_, all, err := decodeCatalog(encoded)
		if err == nil {
			all, _, err = repair(all, func(schema.ObjectID) bool { return false })
		}
		if err != nil {
			require.Equal(t, sqlerr.InvalidParameterValue, sqlerr.Code(err))
			return
		}
		ids := map[schema.ObjectID]bool{}
		for _, d := range all {
			ids[d.id()] = true
			for _, x := range d.indexes() {
				ids[schema.ObjectID(x.ID)] = true
			}
		}
		for _, d := range all {
			d.needs(func(id schema.ObjectID) { require.True(t, ids[id] || isFixed(id)) })
		}
	})
}
