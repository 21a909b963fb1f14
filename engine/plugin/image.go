package plugin

import (
	"io"
	"os"
	"strings"
	"sync"
)

// image holds the verified bytes of a binary while processes run them.
type image struct {
	file  *os.File // a sealed copy in memory or, where the system has none, the binary itself
	sum   string   // the key in imageCache; empty unless file is a sealed copy
	users int
}

// imageCache lets the processes of one binary share their sealed copy.
type imageCache struct {
	mu    sync.Mutex
	bySum map[string]*image
}

// loadImage reads and verifies the file of a binary. The caller releases the image.
func (r *Runner) loadImage(b Binary) (*image, error) {
	f, _, err := r.open(b)
	if err != nil {
		return nil, err
	}
	key := strings.ToLower(b.SHA256)
	if shared := r.images.share(key, nil); shared != nil {
		defer f.Close()
		if err := b.verify(f); err != nil {
			r.images.release(shared)
			return nil, err
		}
		return shared, nil
	}
	if sealed, err := sealedCopy(b.Command, f); err == nil {
		f.Close()
		if err := b.verify(sealed); err != nil {
			sealed.Close()
			return nil, err
		}
		return r.images.share(key, sealed), nil
	}
	if err := b.verify(f); err != nil {
		f.Close()
		return nil, err
	}
	return &image{file: f, users: 1}, nil
}

// verify compares the hash of a whole file, wherever its offset stands.
func (b Binary) verify(f *os.File) error {
	sum, err := b.hash(io.NewSectionReader(f, 0, 1<<62))
	if err != nil {
		return err
	}
	return b.compareSum(sum)
}

// share returns the image with a sum. If there is none, it makes one of sealed, unless that is nil.
func (c *imageCache) share(sum string, sealed *os.File) *image {
	c.mu.Lock()
	defer c.mu.Unlock()
	if im := c.bySum[sum]; im != nil {
		if sealed != nil {
			sealed.Close()
		}
		im.users++
		return im
	}
	if sealed == nil {
		return nil
	}
	if c.bySum == nil {
		c.bySum = map[string]*image{}
	}
	c.bySum[sum] = &image{file: sealed, sum: sum, users: 1}
	return c.bySum[sum]
}

func (c *imageCache) release(im *image) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if im.users--; im.users == 0 {
		delete(c.bySum, im.sum)
		im.file.Close()
	}
}
