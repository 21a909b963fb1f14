package helm

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const sealSecret = "grove-seal-config"

func claim(name string) *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: namespace}}
}

// renderedSeal returns the seal that Helm would store, or "" if it would leave the secret alone.
func renderedSeal(r release) string {
	for _, object := range r {
		if secret, ok := object.(*corev1.Secret); ok && secret.Name == sealSecret {
			return string(secret.Data["seal.hcl"])
		}
	}
	return ""
}

func TestOnlyAFirstInstallationGeneratesAKey(t *testing.T) {
	first := render(t, "")
	kept := release{find[*corev1.Secret](t, first, sealSecret), claim("data-grove-0")}
	own := release{&corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Name: sealSecret, Namespace: namespace},
		Data:       map[string][]byte{"seal.hcl": []byte("mine")},
	}}
	const copyIt, noKey = "Keep a copy", "generated no key"
	for name, c := range map[string]struct {
		values string
		in     situation
		want   string // the key
		note   string
	}{
		"a first installation":    {want: "new", note: copyIt},
		"beside another release":  {in: situation{objects: release{claim("data-grove-2-0")}}, want: "new", note: copyIt},
		"a seal in a comment":     {values: `extraConfig: '# seal "awskms" {}'`, want: "new", note: copyIt},
		"an upgrade":              {in: situation{objects: kept, upgrade: true}, want: "same", note: copyIt},
		"after an uninstallation": {in: situation{objects: kept}, want: "same", note: copyIt},
		"a change from another seal": {
			values: `extraConfig: 'seal "awskms" { disabled = true }'`,
			in:     situation{objects: kept, upgrade: true}, want: "same", note: copyIt,
		},
		"the operator's secret":     {in: situation{objects: own}, want: "none", note: copyIt},
		"an upgrade without a seal": {in: situation{upgrade: true}, want: "none"},
		"volumes without a seal":    {in: situation{objects: release{claim("data-grove-1")}}, want: "none", note: noKey},
		"no lookup":                 {in: situation{noLookup: true}, want: "none", note: noKey},
		"a seal in extraConfig":     {values: `extraConfig: "ui = true\n  seal \"awskms\" {}"`, want: "none"},
		"a seal in extraEnv":        {values: "extraEnv: [{name: VAULT_SEAL_TYPE, value: awskms}]", want: "none"},
	} {
		t.Run(name, func(t *testing.T) {
			r, notes, err := tryRenderChart(chartDir, "v1.37.0", "grove", c.values, c.in)
			if err != nil {
				t.Fatal(err)
			}
			got := "new"
			switch renderedSeal(r) {
			case "":
				got = "none"
			case renderedSeal(first):
				got = "same"
			}
			if got != c.want {
				t.Errorf("got the key %q, want %q", got, c.want)
			}
			for _, note := range []string{copyIt, noKey} {
				if got, want := strings.Contains(notes, note), note == c.note; got != want {
					t.Errorf("the notes have %q: got %v, want %v", note, got, want)
				}
			}
		})
	}
}

func TestASecondActiveSealIsRefused(t *testing.T) {
	for stored, wantRefusal := range map[string]bool{
		`seal "static" {}`:                  true,
		`seal "static" { disabled = true }`: false,
		"":                                  false,
	} {
		in := situation{objects: release{&corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Name: sealSecret, Namespace: namespace},
			Data:       map[string][]byte{"seal.hcl": []byte(stored)},
		}}}
		_, _, err := tryRenderChart(chartDir, "v1.37.0", "grove", `extraConfig: 'seal "awskms" {}'`, in)
		if (err != nil) != wantRefusal || (err != nil && !strings.Contains(err.Error(), "only one seal can be active")) {
			t.Errorf("with the secret %q: got %v, want a refusal: %v", stored, err, wantRefusal)
		}
	}
}

// Argo CD may take over a release that Helm has installed, and a cluster without a seal has no secret.
func TestPodsReadTheSealIfItExists(t *testing.T) {
	blind, _, err := tryRenderChart(chartDir, "v1.37.0", "grove", "", situation{noLookup: true})
	if err != nil {
		t.Fatal(err)
	}
	pod := find[*appsv1.StatefulSet](t, blind, "grove").Spec.Template
	if !reflect.DeepEqual(pod, find[*appsv1.StatefulSet](t, render(t, ""), "grove").Spec.Template) {
		t.Error("the template of the pods depends on the lookup")
	}
	config := pod.Spec.Volumes[slices.IndexFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == "config" })]
	if secret := config.Projected.Sources[1].Secret; secret.Name != sealSecret || !*secret.Optional {
		t.Errorf("got %v, want the optional secret %s", secret, sealSecret)
	}
}
