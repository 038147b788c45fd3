// Package migrate tests fasti migrate with real servers as its source and its target.
package migrate
