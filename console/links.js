// Links to the pages of clients and messages, which refer to each other.

import {has} from './api.js';
import {el, text} from './dom.js';

export const client_link = (id) => el('a', {href: `#/clients/${encodeURIComponent(id)}`}, text(id));

// A group is named $share/NAME/FILTER.
export const receiver_link = (name, is_group) => (is_group
  ? el('a', {href: `#/shares/${encodeURIComponent(name.split('/')[1])}`}, text(name)) : client_link(name));

export const message_path = (id) => `#/messages/${encodeURIComponent(id)}`;
export const message_link = (id) => (has('history') ? el('a', {href: message_path(id)}, text(id)) : text(id));
