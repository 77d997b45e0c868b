import { useRef, useState } from 'preact/hooks'
import { minOf } from '../../../base/arrays.ts'
import type { Child } from './el.ts'
import { playButton } from './frames.ts'
import { useFrames, useQueryParam, prefersReducedMotion } from './hooks.ts'

/** Bounds on the playback time, whatever the real duration. */
const REPLAY_MS_MIN = 5_000
const REPLAY_MS_MAX = 20_000
/** With reduced motion, playback jumps between stops at this interval. */
const STEP_MS = 1_500

export interface Player {
  /** The playhead. At the end it follows the live edge. */
  atMs: number
  isAtEnd: boolean
  seek: (atMs: number) => void
  button: Child
}

/** Playback over a time span. The playhead is stored in the URL as `t`, in seconds. */
export function usePlayer(
  [fromMs, toMs]: readonly [number, number],
  endMs: number,
  stops: readonly number[],
): Player {
  const [chosenMs, choose] = useQueryParam('t', 1_000)
  const [isPlaying, setPlaying] = useState(false)
  const stoodMs = useRef(0)
  const atMs = Math.min(chosenMs ?? endMs, endMs)
  const seek = (nextMs: number): void => {
    setPlaying(false)
    choose(nextMs >= endMs ? undefined : nextMs)
  }
  useFrames(isPlaying, passedMs => {
    const lengthMs = toMs - fromMs
    let nextMs =
      atMs + (passedMs * lengthMs) / Math.min(REPLAY_MS_MAX, Math.max(REPLAY_MS_MIN, lengthMs * 0.6))
    if (prefersReducedMotion()) {
      stoodMs.current += passedMs
      if (stoodMs.current < STEP_MS) return
      stoodMs.current = 0
      nextMs = minOf(stops.filter(stop => stop > atMs))
    }
    if (nextMs >= toMs) seek(toMs)
    else choose(nextMs)
  })
  const toggle = (): void => {
    if (!isPlaying && (atMs >= toMs || atMs < fromMs)) choose(fromMs)
    setPlaying(!isPlaying)
  }
  return { atMs, isAtEnd: atMs >= endMs, seek, button: playButton(isPlaying, toggle) }
}
