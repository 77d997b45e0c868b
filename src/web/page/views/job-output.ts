import { useState } from 'preact/hooks'
import type { OutputLine, Replay } from '../model/replay.ts'
import { plural, took, whole } from '../model/format.ts'
import { el, type Child } from '../parts/el.ts'
import { panel } from '../parts/frames.ts'
import { scrolling } from '../parts/table.ts'

/** Lines shown until the reader asks for all. */
const SHOWN_MAX = 500
const EXPLAIN =
  'What tasks wrote with console.log and the like. Tasks run at the same time on several peers, so their lines are interleaved.'

/** What the tasks of a job printed; nothing if they did not. @param stage shows only the lines of this stage */
export function TaskOutput({ replay, stage }: { replay: Replay; stage?: number | undefined }): Child {
  const { output, unstoredLines } = replay
  const [filter, setFilter] = useState('')
  const [showsAll, setShowsAll] = useState(false)
  if (output.length + unstoredLines === 0) return false
  const wanted = filter.toLowerCase()
  const matches = output.filter(
    line => (stage ?? line.stage) === line.stage && line.text.toLowerCase().includes(wanted),
  )
  const shown = showsAll ? matches : matches.slice(-SHOWN_MAX)
  const count =
    shown.length === output.length
      ? plural(output.length, 'line')
      : `${whole(shown.length)} of ${plural(output.length, 'line')}`
  const beside = output.length > 0 && [
    el('span.quiet', stage === undefined ? count : `${count}, only stage ${stage}`),
    shown.length < matches.length && el('button', { onClick: () => setShowsAll(true) }, 'Show earlier lines'),
    el('input.far', {
      type: 'text',
      'aria-label': 'Filter the output',
      placeholder: 'Filter',
      spellcheck: false,
      value: filter,
      onInput: ({ target }: Event) => target instanceof HTMLInputElement && setFilter(target.value),
    }),
  ]
  return panel(
    { title: 'Task output', kind: 'task-output', explain: EXPLAIN, beside },
    shown.length > 0 && scrolling('Printed lines', el('ol', shown.map(row))),
    shown.length === 0 && output.length > 0 && el('p.quiet', 'No line matches.'),
    unstoredLines > 0 &&
      el('p.note', `At least ${plural(unstoredLines, 'more line was', 'more lines were')} not stored.`),
  )
}

function row({ atMs, stage, partition, attempt, peer, level, text }: OutputLine): Child {
  const source = `task ${stage}.${partition}${attempt > 0 ? `, attempt ${attempt}` : ''} · ${peer}`
  const isAlarm = level === 'warn' || level === 'error'
  return el(
    'li',
    el('span.quiet', `${took(atMs)} · ${source}`),
    el('samp', isAlarm && [el('b', { class: `level-${level}` }, level), ' '], text),
  )
}
