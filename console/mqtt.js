// A small client of MQTT 5 over WebSocket.
//
//   const client = connect(url, {id, user, password}, {answer, message, closed});
//   client.subscribe('home/#', 1);

const [CONNECT, CONNACK, PUBLISH, PUBACK, PUBREC, PUBREL, PUBCOMP, SUBSCRIBE, SUBACK, DISCONNECT] = [1, 2, 3, 4, 5, 6, 7, 8, 9, 14];
const no_properties = 0;

const utf8 = (text) => [...new TextEncoder().encode(text)];
const short = (n) => [n >> 8, n & 255];
const string = (text) => [short(utf8(text).length), utf8(text)];
const varint = (n) => (n < 128 ? [n] : [n & 127 | 128, ...varint(n >> 7)]);

// The number at this place and the place behind it; nothing while it is not complete.
function read_varint(bytes, at) {
  for (let n = 0, shift = 0; at < bytes.length; shift += 7) {
    n |= (bytes[at] & 127) << shift;
    if (bytes[at++] < 128) return [n, at];
  }
  return [];
}

function read_message(flags, body) {
  const end = 2 + (body[0] << 8 | body[1]), qos = flags >> 1 & 3;
  const [properties, at] = read_varint(body, qos ? end + 2 : end);
  return {topic: new TextDecoder().decode(body.subarray(2, end)), qos, retained: Boolean(flags & 1),
    payload: body.subarray(at + properties), id: qos ? [body[end], body[end + 1]] : null};
}

export function connect(url, {id, user, password}, on) {
  const socket = new WebSocket(url, 'mqtt');
  const asked = new Map();  // by packet identifier: what the answer is about
  let input = new Uint8Array(), last = 0;
  const send = (type, flags, ...parts) => {
    const body = parts.flat(Infinity);
    if (socket.readyState === WebSocket.OPEN)
      socket.send(new Uint8Array([type << 4 | flags, ...varint(body.length), ...body]));
  };
  const ask = (what) => {
    last = last % 65535 + 1;
    asked.set(last, what);
    return short(last);
  };
  const take = (type, flags, body) => {
    const about = () => asked.get(body[0] << 8 | body[1]);
    if (type === CONNACK) on.answer('connect', body[1]);
    if (type === PUBACK || type === PUBREC) on.answer(about(), body[2] ?? 0);
    if (type === PUBREC && (body[2] ?? 0) < 0x80) send(PUBREL, 2, body[0], body[1]);
    if (type === PUBREL) send(PUBCOMP, 0, body[0], body[1]);
    if (type === SUBACK) on.answer(about(), body.at(-1));
    if (type === DISCONNECT) on.answer('the node disconnects', body[0] ?? 0);
    if (type !== PUBLISH) return;
    const message = read_message(flags, body);
    if (message.id) send(message.qos === 1 ? PUBACK : PUBREC, 0, message.id);
    on.message(message);
  };
  socket.binaryType = 'arraybuffer';
  // A clean start, and no keep-alive: a hidden tab has no exact timers.
  socket.onopen = () => send(CONNECT, 0, string('MQTT'), 5, 2 | (user ? 128 : 0) | (password ? 64 : 0),
    short(0), no_properties, string(id), user ? string(user) : [], password ? string(password) : []);
  socket.onclose = on.closed;
  socket.onmessage = ({data}) => {
    const all = new Uint8Array(input.length + data.byteLength);
    all.set(input);
    all.set(new Uint8Array(data), input.length);
    for (input = all; ;) {
      const [size, at] = read_varint(input, 1);
      if (at === undefined || at + size > input.length) return;
      take(input[0] >> 4, input[0] & 15, input.subarray(at, at + size));
      input = input.subarray(at + size);
    }
  };
  return {
    subscribe: (filter, qos) => send(SUBSCRIBE, 2, ask(`subscribe to ${filter}`), no_properties, string(filter), qos),
    publish(topic, payload, qos, retain) {
      send(PUBLISH, qos << 1 | retain, string(topic), qos ? ask(`publish to ${topic}`) : [], no_properties, utf8(payload));
      if (!qos) on.answer(`publish to ${topic}`, 'unconfirmed');
    },
    close() {
      socket.onclose = null;
      send(DISCONNECT, 0);
      socket.close();
    },
  };
}
