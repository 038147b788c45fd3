package auth

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"

	"github.com/xdg-go/scram"
)

// Account is what a login needs to know about a role. The zero value is a role that does not
// exist.
type Account struct {
	Exists    bool
	Superuser bool
	NoLogin   bool
	// Password is nil for a role without one.
	Password *Verifier
	// IsLocked says that the password was cleared, so that not even a local client is trusted.
	IsLocked bool
	// Expired says that the password's VALID UNTIL has passed.
	Expired bool
}

// Challenge returns the verifier that a client must prove in order to log in as user, or nil if
// the client is trusted. needPassword refuses a role that has no password.
//
// If the login cannot succeed, refusal says why, for the server's log only, and the verifier is a
// decoy that no password matches. The client then cannot tell a missing role from a wrong
// password. The decoy's salt is derived from decoyKey and the user name, because a salt that
// changed between attempts would give it away.
func (a Account) Challenge(user string, needPassword bool, decoyKey []byte) (v *Verifier, refusal string) {
	switch {
	case !a.Exists:
		refusal = "the role does not exist"
	case a.IsLocked:
		refusal = "the role is locked; give it a password with ALTER ROLE"
	case a.Password == nil && needPassword:
		refusal = "the role has no password, which this client needs; set one with ALTER ROLE"
	case a.Password != nil && a.Expired:
		return decoy(a.Password.keys.KeyFactors), "the password has expired"
	default:
		return a.Password, ""
	}
	mac := hmac.New(sha256.New, decoyKey)
	mac.Write([]byte("decoy salt of " + user))
	return decoy(scram.KeyFactors{Salt: string(mac.Sum(nil)[:saltBytes]), Iters: iterations}), refusal
}

// Unknown returns the verifier of a password that nobody knows.
func Unknown() *Verifier {
	return decoy(scram.KeyFactors{Salt: rand.Text()[:saltBytes], Iters: iterations})
}

// decoy returns a verifier with random keys.
func decoy(factors scram.KeyFactors) *Verifier {
	keys := make([]byte, 2*keyBytes)
	rand.Read(keys)
	return &Verifier{scram.StoredCredentials{KeyFactors: factors, StoredKey: keys[:keyBytes], ServerKey: keys[keyBytes:]}}
}
