// Shows a payload as text, JSON or hex.

import {button, el, fill, text} from './dom.js';
import {bytes} from './format.js';

const shown_bytes_max = 65536, depth_max = 32;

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

// `message` has `bytes`, and `body` or `bodyBase64`.
export function payload_view(message) {
  const is_text = message.body !== undefined;
  const data = (is_text ? new TextEncoder().encode(message.body)
    : Uint8Array.from(atob(message.bodyBase64 ?? ''), (c) => c.charCodeAt(0))).subarray(0, shown_bytes_max);
  const whole = data.length === message.bytes, decoded = new TextDecoder().decode(data);
  const formats = {Text: () => decoded, ...(is_text && whole && is_json(decoded) && {JSON: () => indent(decoded)}),
    Hex: () => hex_dump(data)};
  const place = el('div');
  const show = (chosen) => fill(place, el('div.buttons', Object.keys(formats).map((name) => {
    const choice = button(name, () => show(name));
    choice.setAttribute('aria-pressed', name === chosen);
    return choice;
  })), el('pre', {tabindex: 0}, text(formats[chosen]())),
  !whole && el('p.hint', `The first ${bytes(data.length)} of ${bytes(message.bytes)}.`));
  show(formats.JSON ? 'JSON' : is_text ? 'Text' : 'Hex');
  return place;
}
