// Package incidentstore keeps a node's incident history on disk. A failed or stalled disk delays no diagnosis.
package incidentstore
