import { useMemo, useState } from 'preact/hooks'
import type { Attempt, Replay } from '../model/replay.ts'
import { activityAt, marksOf } from '../model/job-summary.ts'
import { bytes, plural, shorten, took } from '../model/format.ts'
import { el, type Child } from '../parts/el.ts'
import { sign } from '../parts/frames.ts'
import { useWidth } from '../parts/hooks.ts'
import { slider } from '../parts/slider.ts'
import { HEAD, timelineLayout, timelineRows, type TimelineLayout } from './timeline-rows.ts'

/** Half the width of the slider's thumb, which is centred on the playhead. */
const THUMB = 9
const MARK = 26
const TIP_WIDTH = 240

const OUTCOMES: Record<Attempt['outcome'], string> = {
  running: 'running',
  done: 'done',
  failed: 'failed',
  'fetch-failed': 'an input was lost',
  'worker-died': 'its worker died',
  cancelled: 'cancelled',
  lost: 'lost with its peer',
  returned: 'returned to the scheduler',
}

export interface TimelineProps {
  replay: Replay
  span: readonly [number, number]
  atMs: number
  onTime: (atMs: number) => void
}

/** A Gantt chart with a row per worker and a bar per attempt. */
export function Timeline({ replay, span, atMs, onTime }: TimelineProps): Child {
  const [ref, width] = useWidth()
  const [tip, setTip] = useState<Child>()
  const layout = useMemo(() => timelineLayout(replay, width, span), [replay, width, ...span])
  const { left, right, height, x } = layout
  const picture = useMemo(() => {
    const label = `${plural(replay.attempts.length, 'attempt')} on ${plural(replay.lanes.length, 'worker')} in ${took(replay.durationMs)}.`
    return el('svg', { width, height, role: 'img', 'aria-label': label }, timelineRows(replay, layout))
  }, [layout])
  const onPoint = ({ currentTarget, clientX, clientY }: MouseEvent & { currentTarget: Element }): void => {
    const corner = currentTarget.getBoundingClientRect()
    setTip(tipAt(clientX - corner.left, clientY - corner.top, layout))
  }
  return el(
    'div.timeline',
    { ref },
    marks(replay, layout, onTime),
    el(
      'div',
      { style: { marginLeft: `${left - THUMB}px`, width: `${right - left + 2 * THUMB}px` } },
      slider(span, atMs, `${took(atMs)}: ${activityAt(replay, atMs)}`, onTime),
    ),
    el(
      'div.rows',
      { onMouseMove: onPoint, onClick: onPoint, onMouseLeave: () => setTip(undefined) },
      picture,
      atMs < span[1] && el('div.future', { style: { left: `${x(atMs)}px` } }),
      tip,
    ),
  )
}

export function outcomeOf({ outcome, wastedMs }: Attempt): string {
  return wastedMs === undefined ? OUTCOMES[outcome] : 'done, but its output was lost'
}

/** Overlapping marks are shifted right, and dropped at the edge. */
function marks(replay: Replay, { span, right, x }: TimelineLayout, onTime: (atMs: number) => void): Child {
  let at = -MARK
  const buttons = marksOf(replay)
    .filter(({ atMs }) => atMs >= span[0] && atMs <= span[1])
    .map(mark => {
      at = Math.max(at + MARK, x(mark.atMs))
      const label = `Go to ${took(mark.atMs)}: ${mark.text}`
      return (
        at <= right &&
        el(
          'button',
          {
            class: mark.level,
            style: { left: `${at}px` },
            title: mark.text,
            'aria-label': label,
            onClick: () => onTime(mark.atMs),
          },
          sign(mark.sign),
        )
      )
    })
  return buttons.length > 0 && el('div.marks', buttons)
}

function tipAt(pointX: number, pointY: number, { rows, rowHeight, right, span, x }: TimelineLayout): Child {
  const row = Math.floor((pointY - HEAD) / rowHeight)
  const within = (slack: number): Attempt | undefined =>
    rows[row]?.attempts.find(
      ({ fromMs, toMs }) => toMs >= span[0] && pointX >= x(fromMs) - slack && pointX <= x(toMs) + slack,
    )
  const attempt = within(0) ?? within(3)
  if (attempt === undefined) return undefined
  const { stage, partition, peer, fromMs, toMs, source, ended } = attempt
  const figures = ended?.figures
  const lines = [
    `on ${peer}, ${figures === undefined ? 'about ' : ''}${took(fromMs)} to ${took(toMs)}`,
    outcomeOf(attempt),
    figures !== undefined && `ran ${took(figures.durationMs)}, CPU ${took(figures.cpuMs)}`,
    figures !== undefined && `read ${bytes(figures.inBytes + figures.shuffleReadBytes)}`,
    figures !== undefined && figures.inRecords > 0 && plural(figures.inRecords, 'row'),
    source !== undefined && `its input came from ${source}`,
    ended?.message !== undefined && shorten(ended.message, 120),
  ]
  const style = {
    left: `${Math.max(0, Math.min(pointX, right - TIP_WIDTH))}px`,
    top: `${HEAD + (row + 1) * rowHeight + 6}px`,
  }
  return el(
    'div.tip',
    { style },
    el('b', `Stage ${stage}, task ${partition}${attempt.isRetry ? ', retry' : ''}`),
    lines.map(line => line !== false && el('span', line)),
  )
}
