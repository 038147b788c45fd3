// Package ingest tests line protocol and Prometheus remote write against real servers.
package ingest
