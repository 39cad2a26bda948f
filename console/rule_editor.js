// Creates or edits a rule as JSON, and tests it with a message that is not sent.

import {call, get, may, path} from './api.js';
import {button, el, facts, field, fill, text} from './dom.js';

const example = {type: 'outbound', topics: ['sensors/#'], queue: 'readings'};

export const may_edit = () => may('PUT /api/v1/rules/{id}');

const effect = (e) => (e.deadLetter ? el('p.bad', 'The message would be a dead letter: ', text(e.deadLetter))
  : [el('p.good', 'The rule matches.'), facts([['Queue', e.queue && text(e.queue)], ['Tag', e.tag && text(e.tag)],
    ['Topic', e.topic && text(e.topic)], ...Object.entries(e.properties ?? {}).map(([k, v]) => [text(k), text(v)])])]);

// Without an `id` the rule is new.
export async function rule_editor(page, id) {
  const {id: _, ...rule} = id ? await get(path`/api/v1/rules/${id}/definition`) : example;
  const name = field('Rule ID', {value: id, readonly: Boolean(id), required: true, pattern: '[A-Za-z0-9_\\-]{1,64}'});
  const definition = el('textarea', {id: 'definition', rows: 12, spellcheck: 'false'}, JSON.stringify(rule, null, 2));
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
    const from = wanted.type === 'inbound' ? {queue: wanted.queue} : {topic: topic.input.value, clientId: 'console'};
    const {effects} = await call('POST', '/api/v1/rules/test',
      {rule: {id: name.input.value || 'test', ...wanted}, ...from, payload: payload.input.value});
    fill(result, effects?.length ? effects.map(effect) : el('p', 'The rule does not match this message.'));
  });
  fill(page.place, el('p.back', el('a', {href: '#/rules'}, 'Rules and queues')), el('h1', id ? 'Edit rule' : 'New rule'),
    el('form.editor', {onsubmit: save}, name.parts,
      el('div', el('label', {for: 'definition'}, 'Definition (JSON, with the keys of a rule in the configuration file)'), definition),
      el('div.fields', topic.parts, payload.parts, button('Test rule', test)), el('div', el('button.first', 'Save'))), result);
}
