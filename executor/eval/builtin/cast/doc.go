// Package cast has the casts that work alike for all types: those through a type's text form, and
// those that apply a modifier such as the length of varchar(n). A cast between two particular types
// is in the package for those types, such as numeric or datetime.
package cast
