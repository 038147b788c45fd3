package datadir

import "github.com/dejaq/fasti/server/node/peer"

// Secrets returns the secrets that the node knows. They change when the cluster's secret is rotated.
func (i *Identity) Secrets() peer.Secrets {
	i.mu.Lock()
	defer i.mu.Unlock()
	return peer.Secrets{Current: i.Secret, Next: i.Next, Switched: i.Switched, Retired: i.Retired}
}

// DecoyKey returns the key from which the SCRAM salts of missing roles are derived. It is the same on
// all nodes and never changes, because a salt that changed would reveal that its role is missing.
func (i *Identity) DecoyKey() []byte {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.FirstSecret != nil {
		return i.FirstSecret
	}
	return i.Secret
}

// SetSecrets stores s in d. After an error the identity keeps the secrets that it had, so that a
// repeated step of a rotation is not mistaken for one that is already durable.
func (i *Identity) SetSecrets(d *Dir, s peer.Secrets) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	secret, next, switched, retired := i.Secret, i.Next, i.Switched, i.Retired
	if i.FirstSecret == nil && !s.Current.Equal(secret) {
		i.FirstSecret = secret
	}
	i.Secret, i.Next, i.Switched, i.Retired = s.Current, s.Next, s.Switched, s.Retired
	err := i.write(d.path)
	if err != nil {
		i.Secret, i.Next, i.Switched, i.Retired = secret, next, switched, retired
	}
	return err
}
