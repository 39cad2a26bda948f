// Creates or edits a rule, and tests it with a message that is not sent.

import {call, find_with_tag, get, has, may, path} from './api.js';
import {button, el, facts, field, fill, say, text, value_of} from './dom.js';
import {rule_form} from './rule_form.js';
import {back_link} from './search.js';

export const may_edit = () => may('PUT /api/v1/rules/{id}');
export const no_such_rule = () => el('p.hint', 'There is no such rule.');

export async function test_connector(place, name) {
  fill(place, 'Connecting…');
  const {ok, error} = await call('POST', path`/api/v1/connectors/${name}/test`).catch((e) => ({error: e.message}));
  say(place, el(ok ? 'span.good' : 'span.bad', 'The connector ', text(name), ok ? ' works.' : [' failed: ', text(error)]));
}

// Rules of a cluster cannot use the embedded queue.
const load_connectors = async () => [...has('embedded_queue') && !has('cluster') ? [{name: '', kind: 'embedded'}] : [],
  ...(await get('/api/v1/connectors')).connectors];

const effect = (e) => (e.deadLetter ? el('p.bad', 'The message would be a dead letter: ', text(e.deadLetter))
  : [el('p.good', 'The rule matches.'), facts([['Connector', e.connector], ['Queue', e.queue], ['Tag', e.tag], ['Topic', e.topic],
    ...Object.entries(e.properties ?? {})].map(([name, value]) => [text(name), value && text(value)]))]);

// Without an `id` the rule is new.
export async function rule_editor(page, id) {
  const head = [back_link('Rules and queues', 'rules'), el('h1', id ? 'Edit rule' : 'New rule')];
  const {said: stored, tag} = id ? await find_with_tag(path`/api/v1/rules/${id}/definition`) : {said: {}};
  if (!stored) return fill(page.place, head, no_such_rule());
  const name = field('Rule ID', {value: id, readonly: Boolean(id), required: true, pattern: '\\s*[A-Za-z0-9_\\-]{1,64}\\s*'});
  const connectors = await load_connectors();
  if (!connectors.length) return fill(page.place, head, el('p', 'Rules of a cluster need a backend. Add an entry to ',
    el('code', 'connectors'), ', or the section ', el('code', 'rocketmq'), ', to the configuration file.'));
  if (stored.connector && !connectors.some((c) => c.name === stored.connector))
    return fill(page.place, head, el('p', 'The configuration of this node has no connector ', text(stored.connector), '.'));
  const form = rule_form(connectors, stored);
  const [topic, payload] = [field('Test topic'), field('Test payload', {'data-exact': true})];
  const result = el('section', {role: 'status'});
  const attempt = (action) => async (event) => {
    event.preventDefault();
    try {
      await action(form.rule());
    } catch (e) {
      if (e.status === 401) throw e;
      say(result, el('p.bad', text(e instanceof SyntaxError ? `Invalid JSON: ${e.message}` : e.message)), id && e.status === 412
        && el('p', 'Nothing was saved. ', button('Discard my changes and reload', () => dispatchEvent(new Event('hashchange')))));
    }
  };
  const save = attempt(async (wanted) => {
    const new_id = value_of(name.input);
    if (!id && (await get('/api/v1/rules')).rules?.some((r) => r.id === new_id && r.source))
      throw new Error(`A rule with the ID ${new_id} already exists.`);
    await call('PUT', path`/api/v1/rules/${new_id}`, wanted, id ? tag && {'If-Match': tag} : {'If-None-Match': '*'});
    location.hash = `#/rules/${new_id}`;
  });
  const test = attempt(async (wanted) => {
    if (wanted.type === 'status') throw new Error('A status rule takes client events, so a message cannot test it.');
    const from_queue = wanted.type === 'inbound' && wanted.queue;  // a bridge receives from a topic
    if (!from_queue && !value_of(topic.input)) throw new Error('Enter a test topic.');
    const from = from_queue ? {queue: wanted.queue} : {topic: value_of(topic.input), clientId: 'console'};
    const {effects = [], filtered = []} = await call('POST', '/api/v1/rules/test',
      {rule: {id: value_of(name.input) || 'test', ...wanted}, ...from, payload: payload.input.value});
    say(result, effects.map(effect), filtered.map((f) => el('p', 'The condition filters this message: ', text(f.detail), '.')),
      effects.length + filtered.length === 0 && el('p', 'The rule does not match this message.'));
  });
  const connect = attempt(async ({connector}) => {
    if (!connector) throw new Error('The rule names no connector.');
    await test_connector(result, connector);
  });
  // Two forms, because Enter submits the form of its field.
  fill(page.place, head, el('div.editor', el('form.editor', {id: 'rule', onsubmit: save}, name.parts, form.place),
    el('form.fields', {onsubmit: test}, topic.parts, payload.parts, el('button', 'Test rule'), button('Test connector', connect)),
    el('div', el('button.first', {form: 'rule'}, 'Save'))), result);
}
