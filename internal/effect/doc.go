// Package effect declares which role reads each setting of a node's configuration, and when. The startup warnings,
// config check, config get, explain and the configuration reference derive from it whether a setting takes effect.
//
// The package is pure, and only reports: no node changes a value because of it.
package effect
