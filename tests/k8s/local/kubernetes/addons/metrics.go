package main

// What autoscalers ask, in place of metrics-server and prometheus-adapter: the processor time and the
// memory of pods, as their kubelets measure them, and any metric that a pod shows to Prometheus.

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
)

type object = map[string]any

type meter struct{ api *kubernetes.Clientset }

func (m *meter) pods(r *http.Request, namespace string) ([]core.Pod, error) {
	list, err := m.api.CoreV1().Pods(namespace).List(r.Context(), meta.ListOptions{LabelSelector: r.URL.Query().Get("labelSelector")})
	if err != nil {
		return nil, err
	}
	var running []core.Pod
	for _, p := range list.Items {
		if p.Status.Phase == core.PodRunning {
			running = append(running, p)
		}
	}
	return running, nil
}

type measured struct {
	Pods []struct {
		PodRef     struct{ Name, Namespace string }
		Containers []struct {
			Name   string
			CPU    struct{ UsageNanoCores uint64 }
			Memory struct{ WorkingSetBytes uint64 }
		}
	}
}

// resources answers the API metrics.k8s.io.
func (m *meter) resources(r *http.Request, namespace string) (any, error) {
	pods, err := m.pods(r, namespace)
	if err != nil {
		return nil, err
	}
	nodes, items := map[string]*measured{}, []any{}
	for _, p := range pods {
		if nodes[p.Spec.NodeName] == nil {
			text, err := m.api.CoreV1().RESTClient().Get().AbsPath("/api/v1/nodes", p.Spec.NodeName, "proxy/stats/summary").DoRaw(r.Context())
			of := &measured{}
			nodes[p.Spec.NodeName] = of
			if err != nil || json.Unmarshal(text, of) != nil {
				continue
			}
		}
		for _, q := range nodes[p.Spec.NodeName].Pods {
			if q.PodRef.Name != p.Name || q.PodRef.Namespace != p.Namespace {
				continue
			}
			containers := []any{}
			for _, c := range q.Containers {
				containers = append(containers, object{"name": c.Name, "usage": object{
					"cpu": fmt.Sprintf("%dn", c.CPU.UsageNanoCores), "memory": fmt.Sprint(c.Memory.WorkingSetBytes)}})
			}
			items = append(items, object{"metadata": object{"name": p.Name, "namespace": p.Namespace, "labels": p.Labels},
				"timestamp": time.Now().UTC().Format(time.RFC3339), "window": "10s", "containers": containers})
		}
	}
	return object{"kind": "PodMetricsList", "apiVersion": "metrics.k8s.io/v1beta1", "metadata": object{}, "items": items}, nil
}

// read returns the sum of a metric over its labels, from the first port of the pod that is named "health".
func read(p *core.Pod, metric string) (sum float64, err error) {
	port := int32(0)
	for _, q := range p.Spec.Containers[0].Ports {
		if q.Name == "health" {
			port = q.ContainerPort
		}
	}
	reply, err := (&http.Client{Timeout: time.Second}).Get(fmt.Sprintf("http://%s:%d/metrics", p.Status.PodIP, port))
	if err != nil {
		return 0, err
	}
	defer reply.Body.Close()
	for lines := bufio.NewScanner(reply.Body); lines.Scan(); {
		name, value, _ := strings.Cut(lines.Text(), " ")
		if name == metric || strings.HasPrefix(name, metric+"{") {
			number, _ := strconv.ParseFloat(value[strings.LastIndex(value, " ")+1:], 64)
			sum += number
		}
	}
	return sum, nil
}

// custom answers the API custom.metrics.k8s.io.
func (m *meter) custom(r *http.Request, namespace, metric string) (any, error) {
	pods, err := m.pods(r, namespace)
	if err != nil {
		return nil, err
	}
	items := []any{}
	for _, p := range pods {
		if value, err := read(&p, metric); err == nil {
			items = append(items, object{"describedObject": object{"kind": "Pod", "namespace": p.Namespace, "name": p.Name, "apiVersion": "v1"},
				"metric": object{"name": metric}, "timestamp": time.Now().UTC().Format(time.RFC3339), "value": fmt.Sprintf("%dm", int64(value*1000))})
		}
	}
	return object{"kind": "MetricValueList", "apiVersion": "custom.metrics.k8s.io/v1beta2", "metadata": object{}, "items": items}, nil
}

func (m *meter) answer(r *http.Request) (any, error) {
	path := strings.Split(strings.Trim(r.URL.Path, "/"), "/") // apis GROUP VERSION namespaces NAMESPACE pods [* METRIC]
	switch {
	case len(path) == 3:
		kind, name := "PodMetrics", "pods"
		if path[1] == "custom.metrics.k8s.io" {
			kind, name = "MetricValueList", "pods/any"
		}
		return object{"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": path[1] + "/" + path[2],
			"resources": []any{object{"name": name, "singularName": "", "namespaced": true, "kind": kind, "verbs": []string{"get", "list"}}}}, nil
	case len(path) == 6 && path[5] == "pods":
		return m.resources(r, path[4])
	case len(path) == 8 && path[5] == "pods":
		return m.custom(r, path[4], path[7])
	}
	return nil, nil
}

// metrics KUBECONFIG ADDRESS CERTIFICATE KEY
func metrics(args []string) error {
	cfg, err := clientcmd.BuildConfigFromFlags("", args[1])
	if err != nil {
		return err
	}
	m := &meter{kubernetes.NewForConfigOrDie(cfg)}
	return http.ListenAndServeTLS(args[2], args[3], args[4], http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		reply, err := m.answer(r)
		switch {
		case err != nil:
			http.Error(w, err.Error(), http.StatusInternalServerError)
		case reply == nil:
			http.NotFound(w, r)
		default:
			w.Header().Set("Content-Type", "application/json")
			json.NewEncoder(w).Encode(reply)
		}
	}))
}
