package auth

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/xdg-go/scram"
)

// prove plays a client with a password against a verifier.
func prove(t *testing.T, v *Verifier, password string) error {
	client, err := scram.SHA256.NewClientUnprepped("", password, "")
	require.NoError(t, err)
	conversation := client.NewConversation()
	c, err := v.Begin(Mechanism, Binding{})
	require.NoError(t, err)
	message, err := conversation.Step("")
	require.NoError(t, err)
	for {
		reply, proved, err := c.Step(message)
		if err != nil || proved {
			if proved {
				_, err = conversation.Step(reply)
				require.NoError(t, err, "the client does not believe the server")
			}
			return err
		}
		message, err = conversation.Step(reply)
		require.NoError(t, err)
	}
}

// TestProof shows that the right password passes and others do not, by playing
// clients against verifiers that went through their text.
func TestProof(t *testing.T) {
	for _, password := range []string{"secret", "pässwörd", "a,b=c", "\x01\x02"} {
		v, err := New(password)
		require.NoError(t, err)
		again, ok := Parse(v.String())
		require.True(t, ok)
		require.NoError(t, prove(t, again, password))
		require.ErrorIs(t, prove(t, again, password+"x"), ErrFailed)
	}
	require.ErrorIs(t, prove(t, Unknown(), ""), ErrFailed)
}

// TestDecoy: a login that cannot succeed gets a verifier whose salt is stable, like a real one's.
func TestDecoy(t *testing.T) {
	salt := func(a Account, user, key string) string {
		v, refusal := a.Challenge(user, true, []byte(key))
		require.NotEmpty(t, refusal)
		require.False(t, v.Matches("secret"))
		require.Len(t, v.keys.Salt, saltBytes)
		return v.keys.Salt
	}
	require.Equal(t, salt(Account{}, "a", "key"), salt(Account{Exists: true}, "a", "key"))
	require.NotEqual(t, salt(Account{}, "a", "key"), salt(Account{}, "b", "key"))
	require.NotEqual(t, salt(Account{}, "a", "key"), salt(Account{}, "a", "other key"))
	v, err := New("secret")
	require.NoError(t, err)
	require.True(t, v.Matches("secret"))
	require.Equal(t, v.keys.Salt, salt(Account{Exists: true, Password: v, Expired: true}, "a", "key"))
}

// TestChannelBinding plays clients that agree and disagree with the server about the certificate.
func TestChannelBinding(t *testing.T) {
	binding := func(hash string) scram.ChannelBinding {
		return scram.ChannelBinding{Type: scram.ChannelBindingTLSServerEndpoint, Data: []byte(hash)}
	}
	v, err := New("secret")
	require.NoError(t, err)
	client, err := scram.SHA256.NewClient("", "secret", "")
	require.NoError(t, err)
	play := func(mechanism string, conversation *scram.ClientConversation) error {
		c, err := v.Begin(mechanism, Binding{binding("ours")})
		require.NoError(t, err)
		for reply, proved := "", false; !proved; {
			message, err := conversation.Step(reply)
			require.NoError(t, err)
			if reply, proved, err = c.Step(message); err != nil {
				return err
			}
		}
		return nil
	}
	require.NoError(t, play(MechanismPlus, client.NewConversationWithChannelBinding(binding("ours"))))
	require.NoError(t, play(Mechanism, client.NewConversation()))
	require.ErrorIs(t, play(MechanismPlus, client.NewConversationWithChannelBinding(binding("theirs"))), ErrChannelBinding)
	require.ErrorIs(t, play(Mechanism, client.NewConversationAdvertisingChannelBinding()), ErrChannelBinding)
	require.ErrorContains(t, play(MechanismPlus, client.NewConversation()), "contradicts")
}

// TestParse shows that a verifier of PostgreSQL's is read, and what is none refused.
func TestParse(t *testing.T) {
	const text = "SCRAM-SHA-256$4096:AAECAwQFBgcICQoLDA0ODw==$" +
		"YQpJZZ6wHxLS5dyTVV1C24B0hCRO1WkUZ0oYrFSEtQk=:5hnXHRLSFRbR8CC7l5uL7GSkUXMJ8zCYCDOuNRnLYpQ="
	v, ok := Parse(text)
	require.True(t, ok)
	require.Equal(t, text, v.String())
	for _, bad := range []string{
		"", "secret", "SCRAM-SHA-256$", "SCRAM-SHA-256$4096:AA==$AA==:AA==", "SCRAM-SHA-256$0" + text[18:],
		"SCRAM-SHA-256$4096:" + text[44:], "md5d41d8cd98f00b204e9800998ecf8427e",
	} {
		_, ok := Parse(bad)
		require.False(t, ok, bad)
	}
}

// FuzzStep shows that no bytes of a client break the server's side.
func FuzzStep(f *testing.F) {
	f.Add("n,,n=,r=abc", "c=biws,r=abc,p=AAAA")
	f.Add("y,,n=x,r=", "p=")
	v, err := New("x")
	require.NoError(f, err)
	f.Fuzz(func(t *testing.T, first, second string) {
		c, err := v.Begin(Mechanism, Binding{})
		require.NoError(t, err)
		if _, proved, err := c.Step(first); err == nil {
			require.False(t, proved)
			_, proved, _ = c.Step(second)
			require.False(t, proved)
		}
	})
}
