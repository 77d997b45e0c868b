import { el, type Child } from './el.ts'

const STEPS = 500

/** A time slider. Its value is a step index, so that End always selects the end of a growing span. */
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
