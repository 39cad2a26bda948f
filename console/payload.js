// Shows a payload as text, JSON or hex.

import {button, el, facts, fill, text} from './dom.js';
import {bytes} from './format.js';

const shown_bytes_max = 65536, depth_max = 32, preview_length_max = 200;

// Keeps every token as it is: JSON.stringify would round large numbers and drop repeated keys.
function indent(json) {
  let depth = 0;
  const newline = () => `\n${'  '.repeat(Math.min(depth, depth_max))}`;
  return json.replace(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, (token) => {
    if (token === '{' || token === '[') { ++depth; return token + newline(); }
    if (token === '}' || token === ']') { --depth; return newline() + token; }
    return token === ',' ? token + newline() : token === ':' ? ': ' : token.trim();
  });
}

function is_json(candidate) {
  try {
    JSON.parse(candidate);
    return true;
  } catch {
    return false;
  }
}

function hex_dump(data) {
  const lines = [];
  for (let at = 0; at < data.length; at += 16) {
    const row = [...data.subarray(at, at + 16)];
    lines.push([at.toString(16).padStart(6, '0'), row.map((b) => b.toString(16).padStart(2, '0')).join(' ').padEnd(47),
      row.map((b) => (b >= 32 && b < 127 ? String.fromCharCode(b) : '.')).join('')].join('  '));
  }
  return lines.join('\n');
}

// `message` has `body` or `bodyBase64`, and `bytes` if that is only the beginning.
export function payload_view(message) {
  const is_text = message.body !== undefined;
  const given = is_text ? new TextEncoder().encode(message.body)
    : Uint8Array.from(atob(message.bodyBase64 ?? ''), (c) => c.charCodeAt(0));
  const data = given.subarray(0, shown_bytes_max), size = message.bytes ?? given.length;
  const whole = data.length === size, decoded = new TextDecoder().decode(data);
  const formats = {Text: () => decoded, ...(is_text && whole && is_json(decoded) && {JSON: () => indent(decoded)}),
    Hex: () => hex_dump(data)};
  const place = el('div');
  const show = (chosen) => fill(place, el('div.buttons', Object.keys(formats).map((name) => {
    const choice = button(name, () => show(name));
    choice.setAttribute('aria-pressed', name === chosen);
    return choice;
  })), el('pre', {tabindex: 0}, text(formats[chosen]())),
  !whole && el('p.hint', `The first ${bytes(data.length)} of ${bytes(size)}.`));
  show(formats.JSON ? 'JSON' : is_text ? 'Text' : 'Hex');
  return place;
}

// The fields of the API's messages, for a payload that came as bytes.
export function as_message(payload) {
  const data = payload.subarray(0, shown_bytes_max), size = payload.length;
  try {  // `stream` allows a character that is cut off
    return {bytes: size, body: new TextDecoder('utf-8', {fatal: true, ignoreBOM: true}).decode(data, {stream: data.length < size})};
  } catch {
    return {bytes: size, bodyBase64: btoa(Array.from(data, (b) => String.fromCharCode(b)).join(''))};
  }
}

const is_hidden = (m) => m.body === undefined && m.bodyBase64 === undefined;
export const preview = (m) => (m.body === undefined ? el('span.hint', is_hidden(m) ? 'hidden' : 'binary')
  : text(m.body.length > preview_length_max ? `${m.body.slice(0, preview_length_max)}…` : m.body));

export function dialog(label, ...content) {
  const box = el('dialog.wide', {onclose: () => box.remove(), 'aria-label': label},
    content, el('div.buttons.end', button('Close', () => box.close())));
  document.body.append(box);
  box.showModal();
}

// A queued message or a dead letter. `fields` are pairs of name and text; its properties follow them.
export const message_dialog = (m, fields) => dialog('Message', facts([...fields, ...Object.entries(m.properties ?? {})]
  .map(([name, value]) => [text(name), value && text(value)])),
  is_hidden(m) ? el('p.hint', 'A key with the role viewer cannot read payloads.') : payload_view(m));
