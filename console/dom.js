// Makes elements. Whatever a device calls itself stays text: nothing here reads markup.
//
//   el('p.hint', 'from ', el('a', {href: '#/'}, name))

const focusable = 'a, button, input, select, summary';

function put(into, parts) {
  for (const part of parts.flat(Infinity)) {
    if (part === null || part === undefined || part === false) continue;
    if (part instanceof Node) into.append(part);
    else if (typeof part === 'object') set(into, part);
    else into.append(String(part));
  }
  return into;
}

function set(element, attributes) {
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith('on')) element[name] = value;
    else if (value === true) element.setAttribute(name, '');
    else if (value !== false && value !== undefined) element.setAttribute(name, value);
  }
}

export function el(tag, ...parts) {
  const [name, ...classes] = tag.split('.');
  const made = document.createElement(name);
  if (classes.length) made.className = classes.join(' ');
  return put(made, parts);
}

export function svg(name, attributes, ...parts) {
  const made = document.createElementNS('http://www.w3.org/2000/svg', name);
  set(made, attributes);
  return put(made, parts);
}

const label = (e) => e.getAttribute('aria-label') ?? e.getAttribute('href') ?? e.textContent;

// Gives a place other content. What is equal stays untouched, and the focus stays on the element
// with the same label, so that people can use a page while its numbers change.
export function fill(place, ...parts) {
  const next = put(place.cloneNode(false), parts);
  if (place.isEqualNode(next)) {  // but a button may do something else now
    const buttons = next.querySelectorAll('button');
    return place.querySelectorAll('button').forEach((b, i) => { b.onclick = buttons[i].onclick; });
  }
  const focused = place.contains(document.activeElement) && label(document.activeElement);
  place.replaceChildren(...next.childNodes);
  if (!focused) return;
  const all = [...place.querySelectorAll(focusable)];
  (all.find((e) => label(e) === focused) ?? document.querySelector('main')).focus({preventScroll: true});
}

// Text of a stranger: it cannot change the direction of the text around it, nor pose as another
// text by characters that turn it around.
const turning = /[\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/g;
export const text = (value) => el('bdi', typeof value === 'string' ? value.replace(turning, '\ufffd') : value);

export function table(caption, columns, rows) {
  return el('div.scroll', el('table', el('caption', caption),
    el('thead', el('tr', columns.map((c) => el('th', {scope: 'col'}, c)))),
    el('tbody', rows.map((cells) => el('tr',
      cells.map((cell, i) => el('td', {'data-label': columns[i]}, el('div', cell))))))));
}

export function facts(pairs) {
  return el('dl', pairs.filter(([, value]) => value !== '' && value !== undefined)
    .map(([name, value]) => el('div', el('dt', name), el('dd', value))));
}

let fields_made = 0;

export function labeled(label, input) {
  input.id ||= `field-${++fields_made}`;
  return {input, parts: el('div', el('label', {for: input.id}, label), input)};
}

export const field = (label, more = {}) => labeled(label, el('input', {autocomplete: 'off', spellcheck: 'false', ...more}));

// An option is a value, or a pair of value and text.
export const options = (all) => all.map((one) => el('option', {value: [one].flat()[0]}, [one].flat().at(-1)));

export function choice(label, all, chosen, more = {}) {
  const select = el('select', more, options(all));
  if (chosen !== undefined) select.value = chosen;
  return labeled(label, select);
}

// Drops the spaces around what was typed or pasted, except in passwords and payloads.
export function value_of(input) {
  if (input.type === 'checkbox') return input.checked;
  const is_exact = input.matches('select, textarea, [type=password], [data-exact]') || input.value === input.defaultValue;
  return is_exact ? input.value : input.value.trim();
}

export const values = (fields) => Object.fromEntries(Object.entries(fields).map(([name, {input}]) => [name, value_of(input)]));

// For the result of an action, whose button may be far from this place.
export function say(place, ...parts) {
  fill(place, parts);
  place.scrollIntoView({block: 'nearest'});
}

export const failure = (e) => el('span.bad', text(`${e.message}. ${e.hint ?? ''}`));

export function no_response(what, sources = []) {
  const nodes = sources.filter((name) => name !== '(history limit)').map((name) => name.replace(/^\((.*)\)$/, 'the $1'));
  const causes = [nodes.length > 0 && `no response from ${nodes.join(', ')}`,
    nodes.length < sources.length && 'the history reached a limit'].filter(Boolean);
  return causes.length > 0 && el('p.bad', `${what} may be missing: `, text(causes.join(', and ')), '.');
}

const busy_buttons = new WeakSet();

// It ignores clicks while its action runs. `label`: for people who do not see what stands beside it.
export function button(name, action, kind = '', label = undefined) {
  const onclick = async (event) => {
    const self = event.currentTarget;
    if (busy_buttons.has(self)) return;
    busy_buttons.add(self);
    try {
      await action(event);
    } finally {
      busy_buttons.delete(self);
    }
  };
  return el(`button${kind && '.' + kind}`, {type: 'button', onclick, 'aria-label': label}, name);
}

export const is_repeated_click = (event) => event.detail > 1;

// Asks before something is gone. True when the person wants it. `losses` loads the lines that say
// what is deleted, and nobody can confirm before it has ended.
export function sure(question, act, {decline = 'Cancel', losses} = {}) {
  return new Promise((done) => {
    const end = (yes) => { box.close(); box.remove(); done(yes); };
    const confirm = button(act, (event) => { if (!is_repeated_click(event)) end(true); }, 'danger');
    const details = el('div.losses', {role: 'status'}, losses && 'Counting…');
    const box = el('dialog', {oncancel: () => end(false), 'aria-label': question}, el('p', text(question)), details,
      el('div.buttons.end', button(decline, () => end(false)), confirm));
    const list = (lines) => lines.length > 0 && ['This deletes:', el('ul', lines.filter(Boolean).map((line) => el('li', text(line))))];
    confirm.disabled = Boolean(losses);
    losses?.().then(list, (e) => ['What this deletes is unknown: ', failure(e)]).then((parts) => {
      fill(details, parts);
      confirm.disabled = false;
    });
    document.body.append(box);
    box.showModal();
  });
}

// Passes the values of the fields to `action`. If that fails, the dialog stays open and says why.
export function form_dialog(title, hint, fields, verb, action, {wide = false} = {}) {
  const said = el('p', {role: 'status'}), confirm = el('button.first', verb);
  const submit = async (event) => {
    event.preventDefault();
    confirm.disabled = true;
    fill(said, 'Waiting for the node. Closing this dialog does not cancel the request.');
    await action(values(fields)).then(() => box.close(), (e) => say(said, failure(e)));
    confirm.disabled = false;
  };
  const inputs = Object.values(fields).map((f) => f.parts);
  const box = el(wide ? 'dialog.wide' : 'dialog.form', {onclose: () => box.remove(), 'aria-label': title},
    el('h2', text(title)), el('p.hint', hint),
    el('form.editor', {onsubmit: submit}, wide ? el('div.columns', inputs) : inputs, said,
      el('div.buttons.end', button('Cancel', () => box.close()), confirm)));
  document.body.append(box);
  box.showModal();
}
