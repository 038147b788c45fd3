// Package models tests the features that PostgreSQL lacks against small models of them.
//
// A model keeps in memory what the server must contain. It offers weighted actions, each of which
// changes both, and a check that compares the two. One generator (generator_test.go) mixes the
// actions of the models that a test names, runs them on a new server, and runs all checks after
// each action. A model also checks progress: an ordinary statement or request must not be refused.
//
// A seed determines the steps of a run. Each step draws from a random stream of its own, so the
// generator can shrink a failure by dropping steps. It then prints what the remaining steps did,
// and the command that repeats them.
//
// A few fixed seeds run by default. To try others for ten minutes, on three nodes:
//
//	go test ./e2e/histories/models -run TestModel -seed 1000 -explore 10m -nodes 3 -timeout 0
//
// The time of -explore applies to each test.
//
// To add a model, write a function that returns a model for a world (world_test.go), and pass it to
// explore in a test whose name begins with TestModel.
package models
