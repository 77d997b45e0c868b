import type { LogLine } from '../model/event-log.ts'
import type { Level } from '../model/health-summary.ts'
import { classes, el, stageColor, type Child } from './el.ts'

/** Layout primitives shared by all views. */

export function headline(
  { head, text, level, crumbs }: { head: Child; text: Child; level?: Level; crumbs?: Child },
  ...below: Child[]
): Child {
  return el(
    'header.headline',
    { class: level },
    crumbs !== undefined && el('p.crumbs', crumbs),
    el('h1', head),
    el('p.lead', text),
    below,
  )
}

export interface PanelHead {
  title: string
  /** Shown next to the title. */
  beside?: Child
  /** For learners; shown when Explain is on. */
  explain?: string
  kind?: string
}

export function panel({ title, beside, explain, kind }: PanelHead, ...content: Child[]): Child {
  return el(
    'section.panel',
    { class: kind, 'aria-label': title },
    el('div.panel-head', el('h2', title), beside),
    explain !== undefined && el('p.explain', explain),
    content,
  )
}

/** An empty state, with a command to get started. */
export function empty(text: string, command: string): Child {
  return el('div.empty', el('p', text), el('pre', command))
}

export function loading(): Child {
  return el(
    'div.loading',
    { 'aria-busy': true },
    headline({ head: 'Loading …', text: '' }),
    el('div.pair', el('div.panel'), el('div.panel')),
  )
}

const SIGNS = { waiting: '◌', lost: '↻', running: '◐', done: '●', failed: '✕', cancelled: '○', unknown: '?' }

export function statusPill(status: keyof typeof SIGNS, more = ''): Child {
  return el('span.pill', { class: status }, sign(SIGNS[status]), `${status}${more}`)
}

/** A decorative icon, hidden from screen readers. */
export function sign(text: string): Child {
  return el('i.sign', { 'aria-hidden': true }, text)
}

export function swatch(of: number | string): Child {
  return el('i.swatch', { class: typeof of === 'number' ? stageColor(of) : of })
}

export function playButton(isPlaying: boolean, onClick: () => void, word = 'Replay'): Child {
  return el('button.play', { onClick }, sign(isPlaying ? '❚❚' : '▶\uFE0E'), isPlaying ? 'Pause' : word)
}

/** Clicking a line seeks to its time. Lines after `atMs` are dimmed. */
export function eventList(
  all: readonly LogLine[],
  atMs: number,
  time: (ms: number) => string,
  onTime: (ms: number) => void,
): Child {
  const line = (each: LogLine): Child =>
    el(
      'li',
      { key: `${each.atMs} ${each.text}`, class: classes(each.atMs > atMs && 'later') },
      el(
        'button',
        { onClick: () => onTime(each.atMs) },
        el('time', time(each.atMs)),
        el('i.light', { class: each.level }),
        el('span', each.text),
      ),
    )
  return el('ol.news', all.map(line))
}
