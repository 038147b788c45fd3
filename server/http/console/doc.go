// Package console serves the web console: its files, and the JSON API through which its pages run
// SQL. The pages are written in TypeScript in web/, and dist/ holds the built files, which are
// embedded in the binary. docs/console.md describes what users see.
//
//	GET  /                    dist/index.html
//	GET  /console/FILE        dist/FILE
//	POST /console/api/login   {user, password, database} -> {token, user, superuser, node, version}
//	POST /console/api/whoami  {} -> the same without the token
//	POST /console/api/logout  {}
//	POST /console/api/open    {database} -> {session}
//	POST /console/api/close   {session}
//	POST /console/api/query   {sql, params, session, database, catalogPath, id, maxRows} -> see queryResponse
//	POST /console/api/cancel  {id}
//
// The console has no privileges of its own. It runs each query on an in-process SQL connection of the
// role that has logged in. An editor session keeps its connection between requests, and with it
// settings and an open transaction. A query without a session gets a new connection. A login is
// valid for all databases, because each call checks the rules for connections again, and each
// connection the CONNECT privilege. The default database is fasti.
//
// # Other web pages
//
// A login is identified by a bearer token and not by a cookie. Browsers send a cookie to every port
// of a host, so any other server on the same machine would receive it.
//
// The call that needs most protection is login, because local roles may have no password. A browser
// cannot send it for another origin: it must be a POST of application/json, which needs a CORS
// preflight that is never granted, and its Origin and Sec-Fetch-Site headers are checked. A page can
// become the same origin by DNS rebinding, so a login without a password must also name a host that
// no foreign DNS server controls.
//
// # Why the pages run SQL
//
// A route for each page would need its own privilege checks. The price is that the console needs a
// majority of the cluster, as every SQL login does. A login is valid only on the node that issued
// it.
//
// # Changing the console
//
// The sources are TypeScript in server/http/console/web, on Preact, CodeMirror and uPlot. The built
// bundle is committed in server/http/console/dist, so building Fasti needs only Go. The libraries'
// licences are served at /console/licenses.txt. The following commands need Node.js 26 or later.
//
//   - make console: Formats the sources and rebuilds the bundle. Commit both.
//   - make lint-console: Checks types, lints with Biome, and fails if the bundle is out of date.
//     make lint includes it.
//   - make test-console: Runs the tests, most of them in headless Chromium against real nodes. make
//     test-all includes it. CHROMIUM names the browser if it is not chromium on the PATH.
//
// The folders of web/src are:
//
//   - api: The client of the JSON API above.
//   - lib: Functions without a view: quoting, CSV, series, plans and formats.
//   - hooks, components: What several pages share.
//   - pages: One folder for each page, with the SQL that it runs.
//   - styles: The CSS. base.css has the colours of both themes.
package console
