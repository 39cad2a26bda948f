// Creates or edits a rule as JSON, and tests it with a message that is not sent.

import {call, find, get, may, path} from './api.js';
import {button, el, facts, field, fill, text} from './dom.js';

const outbound = {topics: ['sensors/#']}, status = {clients: ['*']};
const with_queues = {outbound: {...outbound, queue: 'readings'}, inbound: {queue: 'commands', topic: 'commands'},
  status: {...status, queue: 'presence'}};
// By kind of connector, then by the types of rule that it supports.
const examples = {default: with_queues, rocketmq: with_queues, kafka: with_queues, webhook: {outbound, status},
  mqtt: {outbound: {...outbound, remote_prefix: 'site/'}, inbound: {topics: ['commands/#'], remote_prefix: 'site/'}}};

export const may_edit = () => may('PUT /api/v1/rules/{id}');
export const no_such_rule = () => el('p.hint', 'There is no such rule.');

export async function test_connector(place, name) {
  fill(place, 'Connecting…');
  const {ok, error} = await call('POST', path`/api/v1/connectors/${name}/test`).catch((e) => ({error: e.message}));
  fill(place, el(ok ? 'span.good' : 'span.bad', 'The connector ', text(name), ok ? ' works.' : [' failed: ', text(error)]));
}

async function load_connectors() {
  const active = may('GET /api/v1/config') ? await get('/api/v1/config') : {};
  const keys = (active.settings ?? []).filter((s) => s.key.startsWith('connectors.') && s.origin !== 'default');
  const named = keys.filter((s) => /^connectors\.\d+\.name$/.test(s.key)).map(({key, value}) => ({name: JSON.parse(value),
    kind: Object.keys(examples).find((kind) => keys.some((s) => s.key.startsWith(key.replace(/name$/, `${kind}.`))))}));
  return [{name: '', kind: 'default'}, ...named];
}

// Two lists that fill `definition` with an example.
function example_choice(connectors, definition) {
  const type = el('select', {id: 'type', onchange: () => write()});
  const connector = el('select', {id: 'connector', onchange: () => write()},
    connectors.map((c) => el('option', {value: c.name}, c.name ? `${c.name} (${c.kind})` : 'default queue')));
  const write = () => {
    const {name, kind} = connectors[connector.selectedIndex], all = examples[kind];
    const chosen = type.value in all ? type.value : 'outbound';
    fill(type, Object.keys(all).map((t) => el('option', t)));
    type.value = chosen;
    definition.value = JSON.stringify({type: chosen, connector: name || undefined, ...all[chosen]}, null, 2);
  };
  write();
  return el('div.fields', el('div', el('label', {for: 'connector'}, 'Example for connector'), connector),
    el('div', el('label', {for: 'type'}, 'Type'), type));
}

const effect = (e) => (e.deadLetter ? el('p.bad', 'The message would be a dead letter: ', text(e.deadLetter))
  : [el('p.good', 'The rule matches.'), facts([['Connector', e.connector], ['Queue', e.queue], ['Tag', e.tag], ['Topic', e.topic],
    ...Object.entries(e.properties ?? {})].map(([name, value]) => [text(name), value && text(value)]))]);

// Without an `id` the rule is new.
export async function rule_editor(page, id) {
  const head = [el('p.back', el('a', {href: '#/rules'}, 'Rules and queues')), el('h1', id ? 'Edit rule' : 'New rule')];
  const stored = id ? await find(path`/api/v1/rules/${id}/definition`) : {};
  if (!stored) return fill(page.place, head, no_such_rule());
  const name = field('Rule ID', {value: id, readonly: Boolean(id), required: true, pattern: '[A-Za-z0-9_\\-]{1,64}'});
  const definition = el('textarea', {id: 'definition', rows: 10, spellcheck: 'false'},
    JSON.stringify({...stored, id: undefined}, null, 2));
  const [topic, payload] = [field('Test topic'), field('Test payload')];
  const result = el('section', {role: 'status'});
  const attempt = (action) => async (event) => {
    event.preventDefault();
    try {
      await action(JSON.parse(definition.value));
    } catch (e) {
      if (e.status === 401) throw e;
      fill(result, el('p.bad', text(e instanceof SyntaxError ? `Invalid JSON: ${e.message}` : e.message)));
    }
  };
  const save = attempt(async (wanted) => {
    const new_id = name.input.value;
    if (!id && (await get('/api/v1/rules')).rules?.some((r) => r.id === new_id && r.source))
      throw new Error(`A rule with the ID ${new_id} already exists.`);
    await call('PUT', path`/api/v1/rules/${new_id}`, wanted);
    location.hash = `#/rules/${new_id}`;
  });
  const test = attempt(async (wanted) => {
    if (wanted.type === 'status') throw new Error('A status rule takes client events, so a message cannot test it.');
    const from_queue = wanted.type === 'inbound' && wanted.queue;  // a bridge receives from a topic
    if (!from_queue && !topic.input.value) throw new Error('Enter a test topic.');
    const from = from_queue ? {queue: wanted.queue} : {topic: topic.input.value, clientId: 'console'};
    const {effects} = await call('POST', '/api/v1/rules/test',
      {rule: {id: name.input.value || 'test', ...wanted}, ...from, payload: payload.input.value});
    fill(result, effects?.length ? effects.map(effect) : el('p', 'The rule does not match this message.'));
  });
  const connect = attempt(async ({connector}) => {
    if (!connector) throw new Error('The rule names no connector.');
    await test_connector(result, connector);
  });
  fill(page.place, head, el('form.editor', {onsubmit: save}, name.parts,
    !id && example_choice(await load_connectors(), definition),
    el('div', el('label', {for: 'definition'}, 'Definition (JSON, with the keys of a rule in the configuration file)'), definition),
    el('div.fields', topic.parts, payload.parts, button('Test rule', test), button('Test connector', connect)),
    el('div', el('button.first', 'Save'))), result);
}
