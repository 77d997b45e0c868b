import type { Axis } from './chart.ts'

type Value = number | string

/** Maps values to positions on an axis, from 0 to 1. */
export interface Scale {
  at: (value: Value) => number
  ticks: { value: Value; label: string }[]
}

const TICKS = 5
const LABELS_MAX = 40
const DAY_MS = 86_400_000

export function scaleOf({ scale }: Axis, values: readonly Value[]): Scale {
  if (scale === 'labels') return labelScale([...new Set(values)])
  const numbers = values.map(Number)
  const low = numbers.reduce((a, b) => Math.min(a, b))
  const high = numbers.reduce((a, b) => Math.max(a, b))
  if (scale === 'linear') return linearScale(low, high, numbers.every(Number.isInteger) ? 1 : 0)
  return { log: logScale, time: timeScale }[scale](low, high)
}

function labelScale(labels: readonly Value[]): Scale {
  const places = new Map(labels.map((label, i) => [label, (i + 0.5) / labels.length]))
  const every = Math.ceil(labels.length / LABELS_MAX)
  return {
    at: value => places.get(value) ?? 0,
    ticks: labels.filter((_, i) => i % every === 0).map(value => ({ value, label: String(value) })),
  }
}

function linearScale(low: number, high: number, stepMin: number): Scale {
  const step = roundStep((high - low) / TICKS || Math.abs(low) / 1_000)
  const { at, marks } = stepped(low, high, Math.max(step, stepMin))
  return { at, ticks: marks.map(numberTick) }
}

function logScale(low: number, high: number): Scale {
  const [from, to] = [Math.log10(low), Math.log10(high)]
  const { at, marks } = stepped(from, to, Math.ceil((to - from) / (2 * TICKS)) || 1)
  return { at: value => at(Math.log10(Number(value))), ticks: marks.map(power => numberTick(10 ** power)) }
}

function timeScale(low: number, high: number): Scale {
  const roughMs = (high - low) / (TICKS - 2)
  const unitMs = [DAY_MS, 3_600_000, 60_000].find(ms => ms <= roughMs) ?? 1_000
  const { at, marks } = stepped(low, high, unitMs * (Math.ceil(roughMs / unitMs) || 1))
  const [start, end] = unitMs === DAY_MS ? [0, 10] : unitMs === 1_000 ? [11, 19] : [5, 16]
  return {
    at,
    ticks: marks.map(value => ({
      value,
      label: new Date(value).toISOString().slice(start, end).replace('T', ' '),
    })),
  }
}

/** The range, widened to multiples of the step, and those multiples. */
function stepped(low: number, high: number, step: number): { at: Scale['at']; marks: number[] } {
  const first = Math.floor(low / step)
  const steps = Math.ceil(high / step) - first
  return {
    at: value => (steps === 0 ? 0.5 : (Number(value) / step - first) / steps),
    marks: Array.from({ length: steps + 1 }, (_, i) => (first + i) * step),
  }
}

/** 1, 2 or 5 times a power of ten. */
function roundStep(rough: number): number {
  const power = 10 ** Math.floor(Math.log10(rough)) || 1
  return power * ([1, 2, 5].find(times => times * power >= rough) ?? 10)
}

function numberTick(value: number): Scale['ticks'][number] {
  const round = Number(value.toPrecision(12))
  // Years get no comma.
  const isGrouped = Math.abs(round) >= 10_000 && Math.abs(round) < 1e15
  return { value, label: isGrouped ? round.toLocaleString('en-US') : String(round) }
}
