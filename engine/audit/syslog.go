package audit

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// facilities lists the syslog facilities, indexed by their codes (RFC 3164 §4.1.1).
var facilities = []string{
	"KERN", "USER", "MAIL", "DAEMON", "AUTH", "SYSLOG", "LPR", "NEWS", "UUCP", "CRON", "AUTHPRIV", "FTP",
	"", "", "", "", "LOCAL0", "LOCAL1", "LOCAL2", "LOCAL3", "LOCAL4", "LOCAL5", "LOCAL6", "LOCAL7",
}

const severityInfo = 6

// syslogPaths are the standard locations of the syslog socket.
var syslogPaths = []string{"/dev/log", "/var/run/syslog", "/var/run/log"}

// syslog reads the options of a syslog device.
func (p *optionParser) syslog(c *Config, timeout time.Duration) sink {
	name, tag := strings.ToUpper(p.text("facility", "AUTH")), p.text("tag", "grove")
	facility := slices.Index(facilities, name)
	if name == "" || facility < 0 {
		p.fail("facility %q is unknown: AUTH, DAEMON, USER, LOCAL0 to LOCAL7 and other syslog facilities are allowed",
			name)
	}
	if strings.ContainsAny(tag, " \r\n\x00[:") || len(tag) > 64 {
		p.fail("tag %q: one word of at most 64 bytes is allowed", tag)
	}
	paths := syslogPaths
	if c.Syslog != "" {
		paths = []string{c.Syslog}
	}
	return &syslog{paths: paths, priority: facility<<3 | severityInfo, tag: tag, timeout: timeout}
}

// syslog is a sink for the local syslog daemon. It avoids log/syslog, which has no write deadline.
type syslog struct {
	paths    []string
	priority int // facility and severity
	tag      string
	timeout  time.Duration
	conn     socket
}

func (s *syslog) open() error {
	var all error
	for _, path := range s.paths {
		for _, network := range []string{"unixgram", "unix"} {
			s.conn = socket{network: network, address: path, timeout: s.timeout}
			err := s.conn.open()
			if err == nil {
				return nil
			}
			all = errors.Join(all, err)
		}
	}
	return fmt.Errorf("no syslog on this system: %w", all)
}

func (s *syslog) write(b []byte) (int, error) {
	head := fmt.Sprintf("<%d>%s %s[%d]: ", s.priority, time.Now().Format(time.Stamp), s.tag, os.Getpid())
	n, err := s.conn.write(append([]byte(head), b...))
	return max(0, n-len(head)), err
}

func (s *syslog) close() { s.conn.close() }

func (s *syslog) oneLinePerWrite() bool { return true }
