// Package demo implements fasti demo: a node in memory with sample flights and a queue that is in
// use. It is an ordinary SQL client of that node.
//
// flights-100k.csv.gz has US airline departures of the first week of 2001. It is public-domain data
// of the US Bureau of Transportation Statistics, repackaged from the npm package vega-datasets 3.2.1.
// The tests read the same file through a symbolic link in e2e/testdata.
package demo
