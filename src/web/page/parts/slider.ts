import { el, type Child } from './el.ts'

const STEPS = 500

/** Moves a moment through a span. It counts in steps, so that End is the very end, however the span grows. */
export function slider(
  [fromMs, toMs]: readonly [number, number],
  atMs: number,
  spoken: string,
  onTime: (atMs: number) => void,
): Child {
  return el('input', {
    type: 'range',
    min: 0,
    max: STEPS,
    value: Math.round((STEPS * (atMs - fromMs)) / (toMs - fromMs)),
    'aria-label': 'Moment',
    'aria-valuetext': spoken,
    onInput: ({ currentTarget }) =>
      onTime(toMs - (1 - currentTarget.valueAsNumber / STEPS) * (toMs - fromMs)),
  })
}
