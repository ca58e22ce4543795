package api

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"tandem/fsm/access"
	"tandem/node/client"
	"tandem/node/host/datadir"
)

// RescueLifetime is how long a rescue token is valid.
const RescueLifetime = 10 * time.Minute

const (
	rescueID   = "rescue" // the ids of other tokens are hexadecimal
	rescueFile = "rescue.sha256"
)

// Rescue restores access when all passwords and tokens are lost. It writes a short-lived administrator token to a
// node's data directory and returns the token. Only that node accepts it. This is safe, because anyone who can write to
// the directory could take the node's keys anyway.
func Rescue(dataDir string) (string, error) {
	made := client.Credential{ID: rescueID, Secret: client.NewCredential().Secret}
	hash := made.Hash()
	dir, err := os.OpenRoot(dataDir) // when run as root, do not follow symlinks created by the node's user
	if err != nil {
		return "", err
	}
	defer dir.Close()
	if err := dir.WriteFile(rescueFile, hash[:], 0o644); err != nil {
		return "", err
	}
	err = dir.Chmod(rescueFile, 0o644) // the node must be able to read the file regardless of root's umask
	return made.String(), errors.Join(err, datadir.KeepOwner(dataDir, rescueFile))
}

// rescueToken returns the short-lived administrator token that [Rescue] created to restore access to this node. It
// returns false if there is no such token or the token has expired.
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
