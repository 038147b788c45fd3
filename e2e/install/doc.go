// Package install tests what a user installs: the command line, the release archives, the Debian
// package, and the command lines of the Dockerfile, the compose file and the Kubernetes manifest.
//
// Packages and containers run in sandboxes. A sandbox has its own network, and sees this machine's
// system directories through an overlay, so the machine itself is never changed. Creating one needs
// root and the right to mount; without them, those tests are skipped.
package install
