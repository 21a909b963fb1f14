package helm

import (
	"fmt"
	"strings"
	"testing"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/scheme"
)

const (
	chartDir  = "../../scripts/helm/grove"
	namespace = "tokens"
)

// release holds the objects of a rendered chart.
type release []runtime.Object

// objectStore answers the chart's lookups.
type objectStore struct{ client dynamic.Interface }

func (s objectStore) GetClientFor(_, kind string) (dynamic.NamespaceableResourceInterface, bool, error) {
	return s.client.Resource(corev1.SchemeGroupVersion.WithResource(strings.ToLower(kind) + "s")), true, nil
}

// situation is what Helm finds when it renders a chart.
type situation struct {
	objects  release // in the namespace
	upgrade  bool
	noLookup bool // as with Argo CD and helm template
}

// tryRender renders the chart with values in YAML, in a cluster that holds the installed objects.
// An unknown or repeated field in the result is an error.
func tryRender(name, values string, installed release) (release, error) {
	return tryRenderFor("v1.37.0", name, values, installed)
}

// tryRenderFor is tryRender for a version of Kubernetes.
func tryRenderFor(kubernetes, name, values string, installed release) (release, error) {
	r, _, err := tryRenderChart(chartDir, kubernetes, name, values, situation{objects: installed, upgrade: installed != nil})
	return r, err
}

// tryRenderChart is tryRenderFor for the chart in a folder. It also returns the notes.
func tryRenderChart(dir, kubernetes, name, values string, in situation) (r release, notes string, err error) {
	capabilities := common.DefaultCapabilities.Copy()
	capabilities.KubeVersion.Version = kubernetes
	types := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{scheme.AddToScheme, monitoringv1.AddToScheme} {
		if err := add(types); err != nil {
			return nil, "", err
		}
	}
	chart, err := loader.Load(dir)
	if err != nil {
		return nil, "", err
	}
	parsed, err := common.ReadValues([]byte(values))
	if err != nil {
		return nil, "", err
	}
	input, err := util.ToRenderValues(chart, parsed, common.ReleaseOptions{Name: name, Namespace: namespace, IsInstall: !in.upgrade}, capabilities)
	if err != nil {
		return nil, "", err
	}
	var files map[string]string
	if in.noLookup {
		files, err = engine.Render(chart, input)
	} else {
		files, err = engine.RenderWithClientProvider(chart, input, objectStore{fake.NewSimpleDynamicClient(types, in.objects...)})
	}
	if err != nil {
		return nil, "", err
	}
	decoder := serializer.NewCodecFactory(types, serializer.EnableStrict).UniversalDeserializer()
	for file, text := range files {
		for document := range strings.SplitSeq(text, "\n---\n") {
			if !strings.HasSuffix(file, ".yaml") || strings.TrimSpace(document) == "" {
				continue
			}
			object, _, err := decoder.Decode([]byte(document), nil, nil)
			if err != nil {
				return nil, "", fmt.Errorf("%s: %w\n%s", file, err, document)
			}
			r = append(r, object)
		}
	}
	return r, files[chart.Name()+"/templates/NOTES.txt"], nil
}

// render renders a first installation with the name "grove".
func render(t *testing.T, values string) release {
	t.Helper()
	r, err := tryRender("grove", values, nil)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// find returns the object of type T with a name.
func find[T metav1.Object](t *testing.T, r release, name string) (found T) {
	t.Helper()
	for _, object := range r {
		if o, ok := object.(T); ok && o.GetName() == name {
			return o
		}
	}
	t.Fatalf("the release has no %T named %q", found, name)
	return found
}
