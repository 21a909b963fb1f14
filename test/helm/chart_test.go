package helm

import (
	"net/url"
	"os"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"
)

const everything = `
replicas: 5
image: {pullSecrets: [{name: registry}]}
tls: {existingSecret: from-cert-manager}
clusterKey: {existingSecret: key}
storage: {className: fast}
extraConfig: 'max_lease_ttl = "24h"'
extraEnv: [{name: A, value: b}]
extraVolumes: [{name: v, emptyDir: {}}]
extraVolumeMounts: [{name: v, mountPath: /v}]
service: {type: LoadBalancer, annotations: {a: b}}
serviceAccount: {tokenReview: true, annotations: {a: b}}
serviceRegistration: true
spreadStrictly: false
nodeSelector: {a: b}
tolerations: [{key: a, operator: Exists}]
topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule}]
podAnnotations: {a: b}
podLabels: {c: d}
fixedUser: false
monitoring: {serviceMonitor: true, prometheusRule: true, dashboard: true, tokenSecret: scrape, labels: {a: b}}
`

func TestObjectsDecodeStrictly(t *testing.T) {
	for _, c := range []struct{ name, values, kinds string }{
		{"grove", "", "ClusterRoleBinding ConfigMap PodDisruptionBudget Secret Secret Secret Service Service ServiceAccount StatefulSet"},
		{"one", "{replicas: 1, serviceAccount: {tokenReview: false}, tls: {enabled: false}, monitoring: {serviceMonitor: true, unauthenticated: true}}",
			"ConfigMap Secret Secret Service Service ServiceAccount ServiceMonitor StatefulSet"},
		{strings.Repeat("x", 53), everything, "ClusterRoleBinding ConfigMap ConfigMap PodDisruptionBudget PrometheusRule " +
			"Role RoleBinding Secret Service Service ServiceAccount ServiceMonitor StatefulSet"},
	} {
		r, err := tryRender(c.name, c.values, nil)
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		var kinds []string
		for _, object := range r {
			kinds = append(kinds, object.GetObjectKind().GroupVersionKind().Kind)
			if s, ok := object.(*corev1.Service); ok && validation.IsDNS1035Label(s.Name) != nil {
				t.Errorf("%q is no valid name of a service", s.Name)
			}
		}
		slices.Sort(kinds)
		if got := strings.Join(kinds, " "); got != c.kinds {
			t.Errorf("%s: got %s, want %s", c.name, got, c.kinds)
		}
	}
}

func TestBadValuesAreRefused(t *testing.T) {
	for values, want := range map[string]string{
		"replica: 3":                         "replica",
		"replicas: 0":                        "minimum",
		"tls: {enabled: 'no'}":               "boolean",
		"monitoring: {serviceMonitor: true}": "needs monitoring.tokenSecret",
		"extraEnv: [{name: A, valu: b}]":     "unknown field", // shows that the decoder is strict
	} {
		if _, err := tryRender("grove", values, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", values, err, want)
		}
	}
}

func TestSelectorsFindTheirObjects(t *testing.T) {
	r := render(t, everything)
	set, internal := find[*appsv1.StatefulSet](t, r, "grove"), find[*corev1.Service](t, r, "grove-internal")
	pod, public := set.Spec.Template.Labels, find[*corev1.Service](t, r, "grove")
	monitor := find[*monitoringv1.ServiceMonitor](t, r, "grove").Spec.Selector.MatchLabels
	for name, c := range map[string]struct {
		selector, labels map[string]string
		want             bool
	}{
		"stateful set":            {set.Spec.Selector.MatchLabels, pod, true},
		"service":                 {public.Spec.Selector, pod, true},
		"internal service":        {internal.Spec.Selector, pod, true},
		"disruption budget":       {find[*policyv1.PodDisruptionBudget](t, r, "grove").Spec.Selector.MatchLabels, pod, true},
		"monitor":                 {monitor, internal.Labels, true},
		"monitor, second service": {monitor, public.Labels, false},
	} {
		if got := len(c.selector) > 0 && labels.SelectorFromSet(c.selector).Matches(labels.Set(c.labels)); got != c.want {
			t.Errorf("%s: %v selects %v: got %v, want %v", name, c.selector, c.labels, got, c.want)
		}
	}
	if set.Spec.ServiceName != internal.Name || !internal.Spec.PublishNotReadyAddresses {
		t.Errorf("the service %q must publish the names of pods that are not ready", set.Spec.ServiceName)
	}
}

func TestNoDefaultUpdateTakesTheMajorityAway(t *testing.T) {
	for _, c := range []struct {
		kubernetes, values string
		want               appsv1.StatefulSetUpdateStrategyType
	}{
		{"v1.30.0", "", appsv1.OnDeleteStatefulSetStrategyType},
		{"v1.36.4-eks-1", "", appsv1.OnDeleteStatefulSetStrategyType},
		{"v1.37.0-gke.1", "", appsv1.RollingUpdateStatefulSetStrategyType},
		{"v1.30.0", "replicas: 1", appsv1.RollingUpdateStatefulSetStrategyType},
		{"v1.30.0", "updateStrategy: RollingUpdate", appsv1.RollingUpdateStatefulSetStrategyType},
	} {
		r, err := tryRenderFor(c.kubernetes, "grove", c.values, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := find[*appsv1.StatefulSet](t, r, "grove").Spec.UpdateStrategy.Type; got != c.want {
			t.Errorf("%s with %q: got %s, want %s", c.kubernetes, c.values, got, c.want)
		}
	}
}

func TestDefaultsAllowTheDocumentedLoginRestoreAndDrain(t *testing.T) {
	r := render(t, "")
	pod := find[*appsv1.StatefulSet](t, r, "grove").Spec.Template.Spec
	hasTmp := slices.ContainsFunc(pod.Containers[0].VolumeMounts, func(m corev1.VolumeMount) bool { return m.MountPath == "/tmp" && !m.ReadOnly })
	if !*pod.AutomountServiceAccountToken || !hasTmp {
		t.Errorf("got the token of the service account: %v, a writable /tmp: %v, want both", *pod.AutomountServiceAccountToken, hasTmp)
	}
	if p := find[*policyv1.PodDisruptionBudget](t, r, "grove").Spec.UnhealthyPodEvictionPolicy; p == nil || *p != policyv1.AlwaysAllow {
		t.Errorf("got the policy %v for pods that are not ready, want %s", p, policyv1.AlwaysAllow)
	}
}

// TestReadinessCoversTheNeededVoters complements the budget, which lets a drain evict every unready pod.
func TestReadinessCoversTheNeededVoters(t *testing.T) {
	probe := find[*appsv1.StatefulSet](t, render(t, ""), "grove").Spec.Template.Spec.Containers[0].ReadinessProbe
	path, err := url.Parse(probe.HTTPGet.Path)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"neededcode": "200", "outagecode": "200", "nonvotercode": "474", "haunhealthycode": "", "sealedcode": "",
	} {
		if got := path.Query().Get(name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestPodsTakeLabelsAndAnAssignedUser(t *testing.T) {
	pod := find[*appsv1.StatefulSet](t, render(t, everything), "grove").Spec.Template
	if s := pod.Spec.SecurityContext; pod.Labels["c"] != "d" || s.RunAsUser != nil || s.FSGroup != nil || !*s.RunAsNonRoot {
		t.Errorf("got the labels %v and the context %v, want the label c and no user but runAsNonRoot", pod.Labels, s)
	}
}

func TestUpgradeKeepsSecretsAndPods(t *testing.T) {
	installed := render(t, "")
	upgraded, err := tryRender("grove", "replicas: 5", installed)
	if err != nil {
		t.Fatal(err)
	}
	other := render(t, "")
	for _, name := range []string{"grove-tls", "grove-cluster-key", sealSecret} {
		before := find[*corev1.Secret](t, installed, name).Data
		if !reflect.DeepEqual(before, find[*corev1.Secret](t, upgraded, name).Data) {
			t.Errorf("the upgrade has changed the secret %s", name)
		}
		if got := find[*corev1.Secret](t, upgraded, name).Annotations["helm.sh/resource-policy"]; got != "keep" {
			t.Errorf("the secret %s has the resource policy %q, want keep", name, got)
		}
		if reflect.DeepEqual(before, find[*corev1.Secret](t, other, name).Data) {
			t.Errorf("two installations have the same secret %s", name)
		}
	}
	template := func(r release) corev1.PodTemplateSpec { return find[*appsv1.StatefulSet](t, r, "grove").Spec.Template }
	if !reflect.DeepEqual(template(installed), template(upgraded)) {
		t.Error("adding nodes changes the template of the pods, and so restarts them")
	}
	if reflect.DeepEqual(template(installed), template(render(t, "logLevel: debug"))) {
		t.Error("a new configuration does not restart the pods")
	}
}

func TestChartHasTheVersionOfTheProduct(t *testing.T) {
	version, err := exec.Command("../../scripts/version").Output()
	if err != nil {
		t.Fatal(err)
	}
	want := strings.TrimSpace(string(version))
	var set metav1.Object = find[*appsv1.StatefulSet](t, render(t, ""), "grove")
	text, err := os.ReadFile(chartDir + "/Chart.yaml")
	if got := set.GetLabels()["app.kubernetes.io/version"]; err != nil || got != want || !strings.Contains(string(text), "\nversion: "+want+"\n") {
		t.Errorf("Chart.yaml (%v) must have %s as version and appVersion:\n%s", err, want, text)
	}
}
