package cli

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// maxNamedMounts keeps a remedy short.
const maxNamedMounts = 8

// builtInMount matches the paths of the mounts that every namespace has.
var builtInMount = lazyregexp.New(`^(sys|identity|cubbyhole|auth/token)(/|$)`)

// mountList holds the sorted paths of mounts, such as "auth/ldap/" and "secret/".
type mountList []string

func decodeMountList(a *client.Response) (mountList, error) {
	var visible struct{ Auth, Secret map[string]struct{} }
	if err := a.DecodeData(&visible); err != nil {
		return nil, err
	}
	if visible.Secret == nil {
		return nil, errors.New("the response has no list of mounts")
	}
	paths := slices.Collect(maps.Keys(visible.Secret))
	for name := range visible.Auth {
		paths = append(paths, "auth/"+name)
	}
	slices.Sort(paths)
	return paths, nil
}

func (l mountList) serves(path string) bool {
	return slices.ContainsFunc(l, func(mount string) bool { return strings.HasPrefix(path+"/", mount) })
}

// suggestFor returns the remedy for a path that no mount of the list serves. isTypo reports a similar mount.
func (l mountList) suggestFor(path string) (remedy string, isTypo bool) {
	remedy = fmt.Sprintf("Your token sees no mount for the path %s.", path)
	if nearest := l.nearest(path); nearest != "" {
		return remedy + " Did you mean " + nearest + "?", true
	}
	if others := l.alternativesTo(path); others != "" {
		remedy += " It sees " + others + "."
	}
	return remedy, false
}

// suggestForLogin returns the remedy for a login at a mount that the list lacks. Such a mount may be unlisted.
func (l mountList) suggestForLogin(mount string, hasFlags bool) string {
	remedy := fmt.Sprintf("There may be no login method at %s.", mount)
	switch nearest := l.nearest(mount); {
	case nearest != "" && hasFlags:
		return remedy + " Did you mean -path=" + quoteForShell(strings.Trim(strings.TrimPrefix(nearest, "auth/"), "/")) + "?"
	case nearest != "":
		return remedy + " Did you mean " + nearest + "?"
	}
	if others := l.alternativesTo(mount); others != "" {
		remedy += " The server offers " + others + "."
	}
	if hasFlags {
		return remedy + " Check -method and -path, or ask an administrator for them."
	}
	return remedy + " Check the path, or ask an administrator for it."
}

// alternativesTo names the login methods for a path below auth/, and the secrets engines for any other.
func (l mountList) alternativesTo(path string) string {
	others := slices.DeleteFunc(slices.Clone(l), func(mount string) bool {
		isOtherKind := strings.HasPrefix(mount, "auth/") != strings.HasPrefix(path, "auth/")
		return isOtherKind || builtInMount.MatchString(mount)
	})
	if more := len(others) - maxNamedMounts; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(others[:maxNamedMounts], ", "), more)
	}
	return strings.Join(others, ", ")
}

// nearest returns the mount that is most like the start of path, or "" if a typo explains none. A typo
// changes at most a third of a name, or one letter of a short name.
func (l mountList) nearest(path string) (nearest string) {
	segments := strings.Split(strings.ToLower(path), "/")
	least := 0
	for _, mount := range l {
		start := strings.Join(segments[:min(strings.Count(mount, "/"), len(segments))], "/")
		distance := editDistance(start+"/", strings.ToLower(mount))
		name := strings.Trim(strings.TrimPrefix(mount, "auth/"), "/")
		if distance <= max(len(name)/3, 1) && (nearest == "" || distance < least) {
			nearest, least = mount, distance
		}
	}
	return nearest
}

// editDistance counts the insertions, deletions, changes and swaps of neighbors that turn a into b.
func editDistance(a, b string) int {
	d := make([][]int, len(a)+1) // d[i][j] is the distance of a[:i] and b[:j]
	for i := range d {
		d[i] = make([]int, len(b)+1)
		for j := range d[i] {
			switch {
			case i == 0 || j == 0:
				d[i][j] = i + j
			case a[i-1] == b[j-1]:
				d[i][j] = d[i-1][j-1]
			default:
				d[i][j] = 1 + min(d[i-1][j], d[i][j-1], d[i-1][j-1])
				if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
					d[i][j] = min(d[i][j], 1+d[i-2][j-2])
				}
			}
		}
	}
	return d[len(a)][len(b)]
}
