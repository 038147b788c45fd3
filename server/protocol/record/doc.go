// Package record defines the rows that the file readers of fasti import produce, so that the loader
// treats all file formats alike. Every value is text, together with what the format says about it.
//
// It also has what all readers must do alike: Choose settles a doubt or stops the import, and Omissions
// counts what is not loaded.
package record
