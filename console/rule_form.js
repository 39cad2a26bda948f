// The fields of a rule. Which of them it has depends on its type and on the kind of its connector.

import {choice, el, field, fill, labeled, options, value_of} from './dom.js';

const types = {outbound: 'outbound: MQTT to the backend', inbound: 'inbound: backend to MQTT', status: 'status: connects and disconnects'};
const unsupported = {webhook: 'inbound', mqtt: 'status'};

// The key, its field, when it applies, and its value in a new rule. An empty value is the default.
function keys_of(stored) {
  const lines = (label) => labeled(`${label}, one per line`, el('textarea', {rows: 2, required: true, spellcheck: 'false'}));
  const needed = (label) => field(label, {required: true}), checkbox = (label) => field(label, {type: 'checkbox'});
  const consumes = (is) => is.inbound && !is.mqtt;
  const by_parent = (is) => consumes(is) || is.outbound && !is.mqtt && stored.type === 'outbound' && stored.topic;
  const by_group = (is) => is.status && stored.type === 'status' && stored.group;
  return [
    ['topics', lines('Topic filters'), (is) => !is.status && !by_parent(is), {outbound: 'sensors/#', inbound: 'commands/#'}],
    ['clients', lines('Client ID patterns'), (is) => is.status && !by_group(is), {status: '*'}],
    ['topic', needed('Parent topic'), by_parent, {inbound: 'commands'}],
    ['queue', needed('Queue or topic of the backend'), (is) => !is.mqtt && !is.webhook, {outbound: 'readings', inbound: 'commands', status: 'presence'}],
    ['group', field('Group', {placeholder: 'DUNLIN_ and the rule ID'}), (is) => consumes(is) || by_group(is)],
    ['localPrefix', field('Local prefix'), (is) => is.mqtt],
    ['remotePrefix', field('Remote prefix'), (is) => is.mqtt, {outbound: 'site/', inbound: 'site/'}],
    ['condition', labeled('Condition (JSON pattern, optional)', el('textarea', {rows: 2, spellcheck: 'false',
      placeholder: '{"temp": [{"numeric": [">", 80]}]}'})), (is) => is.outbound],
    ['acknowledge', choice('Acknowledge to the device', [['', 'when stored in the spool'], ['delivered', 'when delivered']]), (is) => is.outbound],
    ['whenBlocked', choice('When blocked', [['', 'default: refuse messages'], ['refuse', 'refuse messages'], ['wait', 'let publishers wait'], ['drop', 'drop messages']]), (is) => is.outbound],
    ['order', choice('Order', [['', 'none'], ['device', 'of each device']]), (is) => is.outbound],
    ['format', choice('Format', [['', 'single messages'], ['envelope', 'envelopes']]), (is) => is.outbound && (is.rocketmq || is.embedded)],
    ['unroutable', choice('Without a receiver', [['', 'acknowledge'], ['dead_letter', 'keep a dead letter']]), (is) => is.inbound],
    ['lingerMs', field('Wait to fill a batch', {placeholder: '5ms'}), (is) => !is.inbound],
    ['messagesPerSecondMax', field('Messages per second and node', {placeholder: 'no limit'}), () => true],
    ['commands', checkbox('Deliver as commands'), consumes],
    ['paused', checkbox('Paused'), () => true],
  ].map(([key, {input, parts}, applies, examples = {}]) => ({key, input, parts, applies, examples}));
}

function write(input, value = '') {
  if (input.type === 'checkbox') input.checked = value === true;
  else input.value = [value].flat().join('\n');
  if (input.type.startsWith('text')) input.defaultValue = input.value;
  if (input.selectedIndex < 0) input.selectedIndex = 0;  // the default, by its name
}

function read({key, input}) {
  if (input.type !== 'textarea') return value_of(input);
  if (key === 'condition') return input.value.trim();
  const before = input.defaultValue.split('\n');
  return input.value.split('\n').map((line) => (before.includes(line) ? line : line.trim())).filter(Boolean);
}

// `stored` is empty for a new rule. `rule()` throws a SyntaxError if the other keys are not JSON.
export function rule_form(connectors, stored) {
  const keys = keys_of(stored), edited = new Set(), known = ['id', 'type', 'connector', ...keys.map((k) => k.key)];
  const connector = choice('Connector', connectors.map((c) => [c.name, `${c.name || 'default queue'} (${c.kind})`]),
    stored.connector, {id: 'connector', onchange: arrange});
  const type = choice('Type', Object.entries(types), stored.type, {id: 'type', onchange: arrange});
  const rest = Object.entries(stored).filter(([key]) => !known.includes(key));
  const others = labeled('Other keys (JSON, optional)', el('textarea', {rows: 2, spellcheck: 'false',
    placeholder: '{"in_flight_max": 32}'}, rest.length > 0 && JSON.stringify(Object.fromEntries(rest))));

  function arrange() {
    const kind = connectors[connector.input.selectedIndex]?.kind;
    const chosen = type.input.value === unsupported[kind] ? 'outbound' : type.input.value;
    fill(type.input, options(Object.entries(types).filter(([name]) => name !== unsupported[kind])));
    type.input.value = chosen;
    for (const {input, parts, applies, examples} of keys) {
      parts.hidden = input.disabled = !applies({[kind]: true, [chosen]: true});
      if (!stored.type && !edited.has(input)) write(input, examples[chosen]);
    }
  }

  keys.forEach(({key, input}) => write(input, stored[key]));
  arrange();
  return {
    place: el('div.columns', {oninput: (event) => { edited.add(event.target); }},
      connector.parts, type.parts, keys.map((k) => k.parts), others.parts),
    rule: () => ({type: type.input.value, connector: connector.input.value || undefined,
      ...Object.fromEntries(keys.filter((k) => !k.input.disabled).map((k) => [k.key, read(k) || undefined])),
      ...JSON.parse(others.input.value || '{}')}),
  };
}
