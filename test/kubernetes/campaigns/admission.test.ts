import assert from 'node:assert/strict';
import { useKubernetes, waitFor } from '../bed/bed.ts';
import { Operator } from '../operator.ts';

const API_VERSION = 'admissionregistration.k8s.io/v1';

describe('recover run --statefulset, in a namespace that admits little', function () {
  this.timeout(600_000);
  const bed = useKubernetes('etcd', 'vault');
  afterEach(() => bed()?.removeWorkloads());

  const selectorOf = ({ workload }: Operator) => ({
    matchLabels: { 'kubernetes.io/metadata.name': workload.namespace },
  });
  const podRules = (operations: string[]) => [
    { apiGroups: [''], apiVersions: ['v1'], operations, resources: ['pods'] },
  ];

  /** Its Service does not exist. */
  function addSilentWebhook(operator: Operator, objectSelector: object): Promise<void> {
    const { namespace } = operator.workload;
    const webhook = {
      name: `injector.${namespace}.example.com`,
      failurePolicy: 'Fail',
      sideEffects: 'None',
      admissionReviewVersions: ['v1'],
      namespaceSelector: selectorOf(operator),
      objectSelector,
      clientConfig: { service: { name: 'injector', namespace } },
      rules: podRules(['CREATE']),
    };
    const kind = 'MutatingWebhookConfiguration';
    return bed().create([{ apiVersion: API_VERSION, kind, metadata: { name: namespace }, webhooks: [webhook] }]);
  }

  function addPolicy(operator: Operator, name: string, expression: string): Promise<void> {
    const head = { apiVersion: API_VERSION, metadata: { name } };
    const matchConstraints = { resourceRules: podRules(['CREATE', 'UPDATE']), namespaceSelector: selectorOf(operator) };
    return bed().create([
      { ...head, kind: 'ValidatingAdmissionPolicy', spec: { matchConstraints, validations: [{ expression }] } },
      { ...head, kind: 'ValidatingAdmissionPolicyBinding', spec: { policyName: name, validationActions: ['Deny'] } },
    ]);
  }

  /** Admission learns of a new rule a moment after it was stored. */
  async function followRefusal(operator: Operator, message: RegExp): Promise<void> {
    const preview = async () => {
      const { error, next, said } = await operator.run('recover run');
      assert.match(error?.message ?? '', message, said);
      return next;
    };
    await operator.follow(await waitFor('the refusal', preview, 45_000, 500));
    await operator.assertNothingLeft();
  }

  it('prints the commands that open a webhook and two policies, and names the controllers', async () => {
    const operator = await Operator.deploy(bed(), 'etcd');
    const { namespace } = operator.workload;
    await operator.loseMajority();
    await operator.workload.kubectl('label', 'statefulset/etcd', 'argocd.argoproj.io/instance=etcd');
    await addSilentWebhook(operator, {});
    await followRefusal(operator, /is not admitted.*failed calling webhook/);
    await addPolicy(operator, `${namespace}-stop`, "object.spec.containers.all(c, !c.image.contains('#'))");
    await followRefusal(operator, /^pod-blocked: the pod etcd-\d could not be stopped/);
    const isUnchanged = 'oldObject != null && oldObject.spec.containers[0].image == object.spec.containers[0].image';
    await addPolicy(
      operator,
      `${namespace}-start`,
      `${isUnchanged} || !object.spec.containers[0].image.endsWith(':3.5')`,
    );
    await followRefusal(operator, /^pod-blocked: the pod etcd-\d could not be started again/);
    const { situation, risks } = await operator.succeed('recover run');
    assert.equal(situation, 'recover');
    assert.match(risks.join('\n'), /Argo CD manages etcd/);
  });

  it('gets past a webhook that leaves the servers out, and prints the command for a full quota', async () => {
    const operator = await Operator.deploy(bed(), 'vault');
    const { workload } = operator;
    await operator.loseMajority();
    await addSilentWebhook(operator, {
      matchExpressions: [{ key: 'component', operator: 'NotIn', values: ['server'] }],
    });
    // A dry run of one helper fits into this.
    await workload.kubectl('create', 'quota', 'small', '--hard=pods=4');
    await followRefusal(operator, /^pod-blocked: the quota small has too little pods/);
    await operator.preview('recover');
  });
});
