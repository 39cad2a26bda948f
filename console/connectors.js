// The backends of rules, and how their rules are doing.

import {get} from './api.js';
import {button, el, fill, no_response, text} from './dom.js';
import {number, rate} from './format.js';
import {local_list} from './list.js';
import {test_connector} from './rule_editor.js';
import {is_failing, rule_link} from './rules.js';

function state(rules) {
  const failing = rules.find(is_failing);
  if (failing) return [el('span.state.bad', failing.state), el('p.hint', text(failing.lastError))];
  return rules.some((r) => r.state === 'running') ? el('span.state.good', 'running') : el('span.state', rules[0]?.state ?? 'unused');
}

export async function connectors(page) {
  const said = el('p', {role: 'status'}), missing = el('section');
  const sum = (c, name) => c.rules.reduce((all, r) => all + (r[name] ?? 0), 0);
  const list = local_list({label: 'Name contains', words: (c) => c.name, empty: 'No connector is configured.',
    columns: ['Connector', 'Kind', 'Servers', 'State', 'Rules', 'Rate', 'Lag', ''],
    row: (c) => [c.name ? text(c.name) : '(default)', c.kind, c.servers ? text(c.servers) : el('span.hint', 'hidden'), state(c.rules),
      el('span.links', c.rules.map((r) => rule_link(r.id))), rate(sum(c, 'rate')), number(sum(c, 'lag')),
      c.name && button('Test', () => test_connector(said, c.name), 'small', `Test ${c.name}`)]});
  fill(page.place, el('h1', 'Connectors'),
    el('p.hint', 'Connectors are defined in the configuration file. A test connects from this node.'), missing, list.place, said);
  await page.keep_fresh(async () => {
    const [own, {rules = [], notHeard}] = await Promise.all([get('/api/v1/connectors'), get('/api/v1/rules', {cluster: true})]);
    fill(missing, no_response('Figures', notHeard));
    list.show(own.connectors.map((c) => ({...c, rules: rules.filter((r) => r.connector === c.name)})));
  });
}
