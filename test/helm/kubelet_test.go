package helm

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

// kubelet runs the pods of a stateful set as Docker containers in a network of their own. It takes
// the image, arguments, variables, files, user and limits from the rendered objects.
type kubelet struct {
	*testing.T
	release release
	set     *appsv1.StatefulSet
	network string
	prefix  string // the first three bytes of the network's addresses
	dir     string
	started int // containers so far; each gets an address that no earlier one had
}

// pod is a running container.
type pod struct{ name, container, address string }

func newKubelet(t *testing.T, r release, name string) *kubelet {
	k := &kubelet{T: t, release: r, set: find[*appsv1.StatefulSet](t, r, name), network: fmt.Sprintf("grove-helm-%d", os.Getpid()), dir: t.TempDir()}
	// Docker chooses a free subnet, but allows fixed addresses only in one that the caller names.
	k.docker("network", "create", "--internal", k.network)
	subnet := k.docker("network", "inspect", "-f", "{{(index .IPAM.Config 0).Subnet}}", k.network)
	k.docker("network", "rm", k.network)
	k.docker("network", "create", "--subnet", subnet, k.network)
	t.Cleanup(func() { k.docker("network", "rm", k.network) })
	k.prefix = subnet[:strings.LastIndex(subnet, ".")]
	return k
}

func (k *kubelet) docker(args ...string) string {
	k.Helper()
	var stderr strings.Builder
	cmd := exec.Command("docker", args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		k.Fatalf("docker %v: %v\n%s%s", args, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

func (k *kubelet) container() *corev1.Container { return &k.set.Spec.Template.Spec.Containers[0] }

// start starts the pod with an ordinal. Its volume keeps the data of earlier containers.
func (k *kubelet) start(ordinal int) pod {
	k.started++
	spec, c := k.set.Spec.Template.Spec, k.container()
	p := pod{name: fmt.Sprintf("%s-%d", k.set.Name, ordinal), container: fmt.Sprintf("%s-%d", k.network, k.started), address: fmt.Sprintf("%s.%d", k.prefix, 10+k.started)}
	readOnly := c.SecurityContext.ReadOnlyRootFilesystem
	args := []string{
		"run", "-d", "--pull=never", "--no-healthcheck", "--name", p.container, "--hostname", p.name, "--network", k.network, "--ip", p.address,
		"--network-alias", fmt.Sprintf("%s.%s.%s.svc.cluster.local", p.name, k.set.Spec.ServiceName, namespace),
		"--network-alias", p.name + "." + k.set.Spec.ServiceName, // as the search domains of a pod resolve it
		"--dns", "127.0.0.1", // unknown names are not sent out of the network
		"--user", fmt.Sprintf("%d:%d", *spec.SecurityContext.RunAsUser, *spec.SecurityContext.RunAsGroup),
		"--memory", fmt.Sprint(c.Resources.Limits.Memory().Value()),
		fmt.Sprintf("--read-only=%v", readOnly != nil && *readOnly),
		fmt.Sprintf("--security-opt=no-new-privileges=%v", !*c.SecurityContext.AllowPrivilegeEscalation),
	}
	if capabilities := c.SecurityContext.Capabilities; capabilities != nil {
		for _, capability := range capabilities.Drop {
			args = append(args, "--cap-drop", string(capability))
		}
	}
	for _, variable := range k.environment(p) {
		args = append(args, "-e", variable)
	}
	for _, m := range c.VolumeMounts {
		args = append(args, "--mount", fmt.Sprintf("type=bind,src=%s,dst=%s,readonly=%v", k.volume(p.name, m.Name), m.MountPath, m.ReadOnly))
	}
	k.Cleanup(func() {
		if log, _ := exec.Command("docker", "logs", "--tail=40", p.container).CombinedOutput(); k.Failed() {
			k.Logf("%s at %s:\n%s", p.name, p.address, log)
		}
		exec.Command("docker", "rm", "-fv", p.container).Run()
	})
	if len(c.Command) == 0 {
		k.docker(slices.Concat(args, []string{c.Image}, c.Args)...)
	} else {
		k.docker(slices.Concat(args, []string{"--entrypoint", c.Command[0], c.Image}, c.Command[1:], c.Args)...)
	}
	return p
}

// stop runs the hook preStop, sends SIGTERM, and fails unless the process ends cleanly within the
// grace period.
func (k *kubelet) stop(p pod) {
	if hooks := k.container().Lifecycle; hooks != nil && hooks.PreStop != nil && hooks.PreStop.Exec != nil {
		k.succeeds(p, hooks.PreStop.Exec.Command...) // the end of the container may cut the hook short
		k.await("the hook has ended "+p.name, func() bool {
			return k.docker("inspect", "-f", "{{.State.Running}}", p.container) == "false"
		})
	}
	k.docker("stop", "-t", fmt.Sprint(*k.set.Spec.Template.Spec.TerminationGracePeriodSeconds), p.container)
	if code := k.docker("inspect", "-f", "{{.State.ExitCode}}", p.container); code != "0" {
		k.Errorf("%s ended with code %s, want 0", p.name, code)
	}
}

// environment resolves the variables of a container, with their references to earlier ones.
func (k *kubelet) environment(p pod) (variables []string) {
	fields := map[string]string{
		"metadata.name": p.name, "metadata.namespace": namespace, "status.podIP": p.address, "status.hostIP": k.prefix + ".1",
	}
	var references []string
	for _, e := range k.container().Env {
		value := strings.NewReplacer(references...).Replace(e.Value)
		if e.ValueFrom != nil {
			value = fields[e.ValueFrom.FieldRef.FieldPath]
		}
		variables, references = append(variables, e.Name+"="+value), append(references, "$("+e.Name+")", value)
	}
	return variables
}

// volume mounts a pod's volume, and returns its folder. As in Kubernetes, root owns it, and the group
// fsGroup gets access to all of its files.
func (k *kubelet) volume(podName, name string) string {
	spec, dir := k.set.Spec.Template.Spec, filepath.Join(k.dir, podName, name)
	k.check(os.MkdirAll(dir, 0o755))
	policy, mask := spec.SecurityContext.FSGroupChangePolicy, writableMask
	onRootMismatch := policy != nil && *policy == corev1.FSGroupChangeOnRootMismatch
	write := func(file string, content []byte, mode int32) {
		k.check(os.WriteFile(filepath.Join(dir, file), content, os.FileMode(mode)))
		mask, onRootMismatch = readOnlyMask, false // the policy holds for persistent volumes only
	}
	for _, v := range spec.Volumes {
		switch {
		case v.Name == name && v.ConfigMap != nil:
			for file, text := range find[*corev1.ConfigMap](k.T, k.release, v.ConfigMap.Name).Data {
				write(file, []byte(text), corev1.ConfigMapVolumeSourceDefaultMode)
			}
		case v.Name == name && v.Secret != nil:
			for file, content := range find[*corev1.Secret](k.T, k.release, v.Secret.SecretName).Data {
				write(file, content, *v.Secret.DefaultMode)
			}
		case v.Name == name && v.Projected != nil:
			for _, source := range v.Projected.Sources {
				k.project(source, write)
			}
		}
	}
	k.check(applyFSGroup(dir, int(*spec.SecurityContext.FSGroup), mask, onRootMismatch))
	return dir
}

// project writes the files of one source of a projected volume: a whole ConfigMap, or the items of a secret.
func (k *kubelet) project(source corev1.VolumeProjection, write func(file string, content []byte, mode int32)) {
	if source.ConfigMap != nil {
		for file, text := range find[*corev1.ConfigMap](k.T, k.release, source.ConfigMap.Name).Data {
			write(file, []byte(text), corev1.ProjectedVolumeSourceDefaultMode)
		}
		return
	}
	secret := find[*corev1.Secret](k.T, k.release, source.Secret.Name)
	for _, item := range source.Secret.Items {
		write(item.Path, secret.Data[item.Key], *item.Mode)
	}
}

func (k *kubelet) check(err error) {
	k.Helper()
	if err != nil {
		k.Fatal(err)
	}
}

// probeClient verifies no certificate, like a kubelet.
var probeClient = &http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}

// passes reports whether one run of a probe succeeds.
func (k *kubelet) passes(p pod, probe *corev1.Probe) bool {
	if probe.Exec != nil {
		return k.succeeds(p, probe.Exec.Command...)
	}
	var port int32
	for _, candidate := range k.container().Ports {
		if candidate.Name == probe.HTTPGet.Port.String() {
			port = candidate.ContainerPort
		}
	}
	r, err := probeClient.Get(fmt.Sprintf("%s://%s:%d%s", strings.ToLower(string(probe.HTTPGet.Scheme)), p.address, port, probe.HTTPGet.Path))
	if err != nil {
		return false
	}
	r.Body.Close()
	return r.StatusCode >= 200 && r.StatusCode < 400
}

// succeeds reports whether a command in a pod ends with the code 0.
func (k *kubelet) succeeds(p pod, command ...string) bool {
	return exec.Command("docker", append([]string{"exec", p.container}, command...)...).Run() == nil
}

// await polls until ok, and fails the test after two minutes.
func (k *kubelet) await(what string, ok func() bool) {
	k.Helper()
	for end := time.Now().Add(2 * time.Minute); !ok(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			k.Fatalf("gave up waiting until %s", what)
		}
	}
}

func (k *kubelet) awaitReady(p pod) {
	k.Helper()
	k.await(p.name+" is ready", func() bool { return k.passes(p, k.container().ReadinessProbe) })
}
