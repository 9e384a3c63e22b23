package configdef

import (
	"slices"
	"strings"
)

// jdkProviders has, for each setting that can plug a security provider into Java, the values that select the JDK's own.
var jdkProviders = map[string][]string{
	"security.providers":               nil,
	"ssl.provider":                     {"SunJSSE", "IBMJSSE2"},
	"ssl.keymanager.algorithm":         {"SunX509", "NewSunX509", "PKIX", "IbmX509", "NewIbmX509"},
	"ssl.trustmanager.algorithm":       {"PKIX", "SunPKIX", "SunX509", "X509", "X.509", "IbmPKIX", "IbmX509"},
	"ssl.secure.random.implementation": {"SHA1PRNG", "DRBG", "NativePRNG", "NativePRNGBlocking", "NativePRNGNonBlocking"},
}

// SelectsCustomProvider reports whether a broker setting, with or without a listener's prefix, selects security code
// from outside the JDK. Such code can restrict who may connect.
func SelectsCustomProvider(name, value string) bool {
	own, listed := jdkProviders[TrimListener(name)]
	return listed && value != "" && !slices.ContainsFunc(own, func(s string) bool { return strings.EqualFold(s, value) })
}
