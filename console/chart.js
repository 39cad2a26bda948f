// Line charts of the last hour. The pointer or one slider chooses the sample that all of them show.

import {el, fill, svg} from './dom.js';
import {time} from './format.js';

const width = 240, height = 48;

// The end of a value axis: 1, 2 or 5 times a power of ten, in KiB, MiB and so on for bytes.
function axis_end(most, binary) {
  const unit = binary && most >= 1 ? 1024 ** Math.floor(Math.log2(most) / 10) : 1;
  const power = unit * 10 ** Math.max(0, Math.floor(Math.log10(most / unit)));
  return power * [1, 2, 5, 10].find((step) => step * power >= most);
}

// kinds: [name, field of a sample, its formatter, whether a value above 0 is bad]
export function charts(kinds) {
  const slider = el('input', {type: 'range', min: 0, max: 1000, value: 1000,
    'aria-label': 'Time of the values', oninput: () => write()});
  const when = el('output');
  const tiles = kinds.map(([name, field, form, bad]) => ({name, field, form, bad,
    value: el('strong'), at: el('span.at'), y: el('div.y-axis'), x: el('div.x-axis'),
    drawing: svg('svg', {viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: 'none', 'aria-hidden': true})}));
  let samples = [], begin = 0, end = 0;  // a node that is younger than an hour fills the width, too
  const x_of = (sample) => width * (sample.atMs - begin) / (end - begin || 1);

  function write() {
    const at = begin + (end - begin) * slider.value / 1000, now = slider.value === '1000';
    const one = samples.reduce((a, b) => (Math.abs(a.atMs - at) < Math.abs(b.atMs - at) ? a : b), samples[0]);
    const past = !now && one;
    fill(when, past ? time(one.atMs) : 'now');
    slider.setAttribute('aria-valuetext', when.textContent);
    for (const tile of tiles) {
      const value = one?.[tile.field] ?? 0;
      fill(tile.value, one ? tile.form(value) : '–');
      fill(tile.at, past && `at ${time(one.atMs)}`);
      tile.value.classList.toggle('bad', Boolean(tile.bad && value > 0));
      tile.drawing.querySelector('.cursor')?.remove();
      if (past) tile.drawing.append(svg('path', {class: 'cursor', d: `M${x_of(one)} 0V${height}`}));
    }
  }

  function draw_tile(tile) {
    const values = samples.map((s) => s[tile.field] ?? 0);
    const top = axis_end(Math.max(...values, 0), tile.field.endsWith('Bytes'));
    fill(tile.y, el('span', samples.length > 0 && tile.form(top)), el('span', '0'));
    fill(tile.x, samples.length > 1 ? [el('span', time(begin)), el('span', time(end))] : 'Collecting samples');
    const line = `M${samples.map((s, i) =>
      `${x_of(s).toFixed(1)} ${(height * (1 - values[i] / top)).toFixed(1)}`).join('L')}`;
    tile.drawing.replaceChildren(svg('path', {class: 'grid', d: `M0 0H${width}M0 0V${height}H${width}`}));
    if (samples.length > 1) {
      tile.drawing.append(svg('path', {class: 'area', d: `${line}L${width} ${height}L0 ${height}Z`}),
        svg('path', {class: 'line', d: line}));
    }
  }

  function draw(history) {
    samples = history.samples ?? [];
    begin = samples[0]?.atMs ?? 0;
    end = samples.at(-1)?.atMs ?? 0;
    tiles.forEach(draw_tile);
    write();
  }

  const choose = (tile) => (event) => {
    const box = tile.drawing.getBoundingClientRect();
    slider.value = Math.round((event.clientX - box.left) / box.width * 1000);
    write();
  };
  const leave = () => { slider.value = 1000; write(); };
  const place = el('div.charts', el('div.tiles', tiles.map((tile) => el('div.tile',
    {onpointermove: choose(tile), onpointerleave: leave}, el('h3', tile.name), el('p', tile.value, tile.at),
    tile.y, tile.drawing, tile.x))), el('div.when', slider, when));
  return {place, draw};
}
