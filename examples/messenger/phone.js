// A phone, on MQTT.js. It publishes requests to app/out/USER, and gets events from app/in/USER.
const SESSION_EXPIRY_S = 7 * 24 * 3600;
// Reason codes after which connecting again would not help.
const FINAL_REASONS = {
  0x86: 'Your sign-in has expired.',
  0x87: 'Your sign-in has expired.',
  0x8a: 'Your account is deleted or banned.',
  0x8e: 'This phone has signed in from another window.',
};
const WORDING = {
  say: ({sender, text}) => `${sender}: ${text}`,
  add: ({sender, text}) => sender === text ? `${sender} created the room` : `${sender} added ${text}`,
  remove: ({sender, text}) => sender === text ? `${sender} left` : `${sender} removed ${text}`,
  refused: ({text}) => `refused: ${text}`,
};

const byId = (id) => document.getElementById(id);
const showStatus = (text) => { byId('status').textContent = text; };
const randomId = () => crypto.randomUUID().replaceAll('-', '');

let account = null;  // user, phone, broker, token, events by number, hasHistory
let client = null;  // null while offline

async function callBackend(path, body = {}) {
  const headers = account ? {Authorization: `Bearer ${account.token}`} : {};
  const response = await fetch(path, {method: 'POST', headers, body: JSON.stringify(body)});
  const result = await response.json();
  if (!response.ok) throw new Error(result);
  return result;
}

// An event can arrive twice or out of order. Its number corrects both.
function showEvents(arrived) {
  for (const event of arrived) account.events.set(event.number, event);
  const events = [...account.events.values()].sort((a, b) => a.number - b.number);
  byId('events').replaceChildren(...events.map((event) => {
    const item = document.createElement('li');
    item.className = event.kind;
    item.textContent = `[${event.room}] ${WORDING[event.kind](event)}`;
    return item;
  }));
}

// A new session has missed all earlier events. Subscribing before loading them leaves no gap.
async function catchUp(connection, sessionPresent) {
  if (!sessionPresent) account.hasHistory = false;
  if (!account.hasHistory) {
    await connection.subscribeAsync(`app/in/${account.user}`, {qos: 1});
    const history = await callBackend('/history');
    if (connection !== client) return;
    showEvents(history);
    account.hasHistory = true;
  }
  byId('controls').disabled = false;
  showStatus(`${account.user}'s ${account.phone} is online.`);
}

function goOnline() {
  const {user, phone, broker, token} = account;
  const connection = client = mqtt.connect(broker, {
    protocolVersion: 5,
    clientId: `${phone}@@@${user}`,  // each phone has its own session, and so its own queue
    username: user,
    password: token,
    clean: false,
    properties: {sessionExpiryInterval: SESSION_EXPIRY_S},
    keepalive: 30,  // a phone that has vanished counts as connected for up to 45 s
    resubscribe: false,
    reconnectOnConnackError: true,
    reconnectPeriod: 1000 + Math.random() * 2000,
  });
  const on = (name, handle) => connection.on(name, (...values) => connection === client && handle(...values));
  const signOutIfFinal = (code) => code in FINAL_REASONS && signOut(FINAL_REASONS[code]);
  on('connect', ({sessionPresent}) => catchUp(connection, sessionPresent).catch((error) => {
    if (connection === client) goOffline(`Cannot load your messages: ${error.message}`);
  }));
  on('offline', () => showStatus(`Cannot reach ${broker}. Retrying...`));
  on('error', ({code}) => signOutIfFinal(code));
  on('disconnect', ({reasonCode}) => signOutIfFinal(reasonCode));
  // Even a connection that is ending acknowledges what it gets.
  connection.on('message', (topic, payload) => account?.user === user && showEvents([JSON.parse(payload.toString())]));
  byId('toggle').textContent = 'Go offline';
  showStatus('Connecting...');
}

function goOffline(status) {
  client?.end(!client.connected);  // if it is connected, it first finishes its publishes
  client = null;
  byId('controls').disabled = true;
  byId('toggle').textContent = 'Go online';
  showStatus(status);
}

function signOut(reason) {
  goOffline(reason);
  account = null;
  byId('login').hidden = false;
  byId('app').hidden = true;
}

byId('login').onsubmit = async (event) => {
  event.preventDefault();
  const {user, password, phone, broker} = Object.fromEntries(new FormData(event.target));
  byId('login').hidden = true;
  try {
    const {token} = await callBackend('/sign-in', {user, password, phone});
    account = {user, phone, broker, token, events: new Map(), hasHistory: false};
    showEvents([]);
    byId('members').text.value = user;
    byId('app').hidden = false;
    goOnline();
  } catch (error) {
    signOut(`Cannot sign in: ${error.message}`);
  }
};

// The request returns as an event, to this phone and to the user's others.
byId('members').onsubmit = byId('compose').onsubmit = (event) => {
  event.preventDefault();
  if (!byId('room').reportValidity()) return;
  const field = event.target.text;
  const request = {id: randomId(), room: byId('room').value, kind: event.submitter.value, text: field.value};
  field.value = '';
  client.publishAsync(`app/out/${account.user}`, JSON.stringify(request), {qos: 1}).catch((error) => {
    field.value = request.text;
    showStatus(`Not sent: ${error.message}`);
  });
};

byId('toggle').onclick = () => client ? goOffline(`${account.user}'s ${account.phone} is offline.`) : goOnline();

byId('delete').onclick = () => confirm('Delete your account and your messages?') && callBackend('/delete-account').then(
  () => signOut('Your account is deleted.'),
  (error) => showStatus(`Not deleted: ${error.message}`),
);
