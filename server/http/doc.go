// Package http is the folder of the HTTP server: health, metrics, ingest and the console.
//
// The code in this folder may touch routes and sessions.
//
//   - admin: the HTTP routes.
//   - console: the web console: its embedded files, and a JSON API that runs SQL as the role that
//     has logged in.
//   - metrics: reads the counters of the other packages for Prometheus, without ever blocking a
//     scrape.
//   - ingest: the HTTP routes of metrics agents. Its package load writes points through SQL
//     sessions.
package http
