package backup

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

// scopedName is a name within a database. namespace is "" for the name of a schema.
type scopedName struct {
	database        schema.ObjectID
	namespace, name string
}

// inDependencyOrder returns the descriptors in groups, each after the groups that it refers to.
// A group has several descriptors only if they form a cycle. This is Tarjan's algorithm for strongly
// connected components.
func inDependencyOrder(list []descriptor) (groups [][]descriptor) {
	byID, schemas := indexByID(list), map[scopedName]schema.ObjectID{}
	for _, d := range list {
		if d.is(schema.NamespaceObject) {
			schemas[scopedName{d.database(), "", d.object.Name}] = d.id()
		}
	}
	const finished = math.MaxInt
	var stack []descriptor
	// lowest has the lowest position on the stack that each visited descriptor reaches.
	lowest := map[schema.ObjectID]int{}
	var visit func(id schema.ObjectID) int
	visit = func(id schema.ObjectID) int {
		d := byID[id]
		if !d.exists() {
			return finished
		}
		if low, visited := lowest[id]; visited {
			return low
		}
		position := len(stack)
		stack, lowest[id] = append(stack, d), position
		follow := func(other schema.ObjectID) { lowest[id] = min(visit(other), lowest[id]) }
		if d.is(schema.RoleObject) {
			d.needs(follow) // the grantors of memberships could join all roles in one cycle
		} else {
			d.eachID(follow)
			follow(schemas[scopedName{d.database(), "", d.namespace()}])
		}
		if lowest[id] == position {
			for _, member := range stack[position:] {
				lowest[member.id()] = finished
			}
			groups, stack = append(groups, slices.Clone(stack[position:])), stack[:position]
		}
		return lowest[id]
	}
	for _, d := range list {
		visit(d.id())
	}
	return groups
}

// components is a union-find structure over IDs.
type components map[schema.ObjectID]schema.ObjectID

func (c components) find(id schema.ObjectID) schema.ObjectID {
	root := id
	for c[root] != 0 {
		root = c[root]
	}
	for id != root {
		next := c[id]
		c[id] = root
		id = next
	}
	return root
}

func (c components) join(a, b schema.ObjectID) {
	if a, b = c.find(a), c.find(b); a != b {
		c[a] = b
	}
}

// joinRelated joins the descriptors that refer to each other. It also joins those that use the same
// name, because the name of an index may pass from an overwritten table to any restored relation.
func (c components) joinRelated(list []descriptor) {
	byID, holders := indexByID(list), map[scopedName]schema.ObjectID{}
	for _, d := range list {
		link := func(id schema.ObjectID) {
			if byID[id].exists() {
				c.join(d.id(), id)
			}
		}
		hold := func(name string) {
			key := scopedName{d.database(), d.namespace(), name}
			link(holders[key])
			holders[key] = d.id()
		}
		d.eachID(link)
		hold(d.name())
		for _, x := range d.indexes() {
			hold(x.Name)
		}
	}
}

// groupBy returns the descriptors with equal keys together, in the order of their first appearance.
func groupBy(list []descriptor, key func(descriptor) schema.ObjectID) (groups [][]descriptor) {
	positions := map[schema.ObjectID]int{}
	for _, d := range list {
		i, ok := positions[key(d)]
		if !ok {
			i, groups = len(groups), append(groups, nil)
			positions[key(d)] = i
		}
		groups[i] = append(groups[i], d)
	}
	return groups
}
