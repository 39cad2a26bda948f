// A chat client on MQTT.js. The broker queues messages in the session while this page is closed.
const SESSION_EXPIRY_S = 7 * 24 * 3600;
const HISTORY_MAX = 500;  // messages; older ones are removed
const SESSION_TAKEN_OVER = 0x8e;
const REFUSED = [0x85, 0x86, 0x87, 0x8a];  // client ID, password, permission, ban

const byId = (id) => document.getElementById(id);
const showStatus = (text) => { byId('status').textContent = text; };
const randomId = () => crypto.randomUUID().replaceAll('-', '');

// The broker forgets a message once it is acknowledged, so the browser keeps the history.
const loadHistory = (user) => JSON.parse(localStorage.getItem(`history/${user}`) ?? '[]');

function showHistory(user) {
  byId('messages').replaceChildren(...loadHistory(user).map(({from, to, text}) => {
    const item = document.createElement('li');
    item.textContent = `${from} to ${to}: ${text}`;
    return item;
  }));
}

function remember(user, message) {
  const history = loadHistory(user);
  // QoS 1 can deliver a message twice.
  if (history.some(({id, from}) => id === message.id && from === message.from)) return;
  localStorage.setItem(`history/${user}`, JSON.stringify([...history, message].slice(-HISTORY_MAX)));
  showHistory(user);
}

function receive(user, topic, payload) {
  let body;
  try {
    body = JSON.parse(payload.toString());
  } catch {
    return;  // another user can send anything
  }
  if (typeof body?.id !== 'string' || typeof body.text !== 'string') return;
  const from = topic.split('/')[2];  // from the topic, which the ACL checks
  remember(user, {id: body.id.slice(0, 64), from, to: user, text: body.text.slice(0, 2000)});
}

async function send(client, user, form) {
  const to = form.to.value, body = {id: randomId(), text: form.text.value};
  form.text.value = '';
  try {
    await client.publishAsync(`chat/${to}/${user}`, JSON.stringify(body), {qos: 1});
    remember(user, {...body, from: user, to});
  } catch (error) {
    form.text.value = body.text;
    showStatus(`Not sent: ${error.message}`);
  }
}

function signIn(broker, user, password) {
  // Each browser has a session of its own. A user's client IDs must have the form DEVICE@@@USER.
  localStorage.device ??= randomId().slice(0, 12);
  const client = mqtt.connect(broker, {
    protocolVersion: 5,
    clientId: `${localStorage.device}@@@${user}`,
    username: user,
    password,
    clean: false,
    properties: {sessionExpiryInterval: SESSION_EXPIRY_S},
    resubscribe: false,
    reconnectOnConnackError: true,
    reconnectPeriod: 1000 + Math.random() * 2000,
  });
  const signOut = (reason) => {
    client.end(true);
    byId('login').hidden = false;
    byId('chat').hidden = true;
    showStatus(reason);
  };
  byId('login').hidden = true;
  showStatus('Connecting...');
  client.on('message', (topic, payload) => receive(user, topic, payload));
  client.on('connect', () => client.subscribe(`chat/${user}/+`, {qos: 1}, (error) => {
    if (error) return showStatus(`Cannot subscribe: ${error.message}`);
    byId('chat').hidden = false;
    showHistory(user);
    showStatus(`Signed in as ${user}.`);
  }));
  client.on('offline', () => showStatus(`Cannot reach ${broker}. Retrying...`));
  client.on('error', (error) => {
    if (REFUSED.includes(error.code)) signOut(error.message);
  });
  client.on('disconnect', ({reasonCode}) => {
    // Two tabs that both reconnect would take the session from each other forever.
    if (reasonCode === SESSION_TAKEN_OVER) signOut('You signed in from another tab.');
  });
  byId('compose').onsubmit = (event) => {
    event.preventDefault();
    send(client, user, event.target);
  };
}

byId('login').onsubmit = (event) => {
  event.preventDefault();
  const {broker, user, password} = event.target;
  signIn(broker.value, user.value, password.value);
};
