package api

import (
	"os"
	"path/filepath"
	"time"

	"tandem/fsm/access"
	"tandem/node/client"
)

// RescueLifetime is how long a rescue token is good.
const RescueLifetime = 10 * time.Minute

const (
	rescueID   = "rescue" // the ids of other tokens are hexadecimal
	rescueFile = "rescue.sha256"
)

// Rescue is the way back in when all passwords and tokens are lost. It returns an
// administrator's token that one node accepts for a short while: the node to whose data
// directory the caller can write, and whose keys they could take anyway.
func Rescue(dataDir string) (string, error) {
	made := client.Credential{ID: rescueID, Secret: client.NewCredential().Secret}
	hash := made.Hash()
	dir, err := os.OpenRoot(dataDir) // root must not follow a link that the node's user has laid
	if err != nil {
		return "", err
	}
	defer dir.Close()
	if err := dir.WriteFile(rescueFile, hash[:], 0o644); err != nil {
		return "", err
	}
	return made.String(), dir.Chmod(rescueFile, 0o644) // whatever root's umask is, the node has to read it
}

// rescueToken returns the token that [Rescue] has made for this node, while it is good.
func (s *server) rescueToken() (token access.Token, found bool) {
	file := filepath.Join(s.cfg.DataDir, rescueFile)
	if info, err := os.Stat(file); s.cfg.DataDir == "" || err != nil || time.Since(info.ModTime()).Abs() > RescueLifetime {
		return token, false
	}
	hash, err := os.ReadFile(file)
	if err != nil || len(hash) != len(token.Hash) {
		return token, false
	}
	return access.Token{ID: rescueID, Name: rescueID, Role: client.RoleAdmin, Hash: [32]byte(hash)}, true
}
