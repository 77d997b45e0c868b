import { useRef, useState } from 'preact/hooks'
import type { Chapter } from '../model/chapters.ts'
import { useFrames, useQueryParam, prefersReducedMotion } from './hooks.ts'

/** Reading time per character, during which the animation pauses. */
const LETTER_MS = 40
/** Playback time of the whole job, excluding those pauses. */
const MOVING_MS = 25_000

export interface Lesson {
  /** Index of the current chapter. */
  step: number
  atMs: number
  isPlaying: boolean
  toggle: () => void
  turnTo: (step: number) => void
  seek: (atMs: number) => void
}

/** Plays chapters at reading speed, and waits when it catches up with a running job. `step` in the URL is 1-based. */
export function useLesson(chapters: readonly Chapter[], durationMs: number): Lesson {
  const [number, setNumber] = useQueryParam('step')
  const [isPlaying, setPlaying] = useState(number === undefined && !prefersReducedMotion())
  /** Undefined while the playhead is at the chapter's own time. */
  const [movedMs, move] = useState<number>()
  const readMs = useRef(0)
  const step = Math.max(1, Math.min(number ?? 1, chapters.length)) - 1
  const chapter = chapters[step]!
  const atMs = movedMs ?? chapter.atMs
  const open = (next: number): void => {
    readMs.current = 0
    setNumber(next + 1)
    move(undefined)
  }
  useFrames(isPlaying, passedMs => {
    if (chapter.idea === 'end') return setPlaying(false)
    readMs.current += passedMs
    if (movedMs === undefined && readMs.current < chapter.text.length * LETTER_MS) return
    const nextMs = prefersReducedMotion()
      ? durationMs
      : Math.min(durationMs, atMs + (passedMs * durationMs) / MOVING_MS)
    if (nextMs >= (chapters[step + 1]?.atMs ?? Infinity)) open(step + 1)
    else move(nextMs)
  })
  return {
    step,
    atMs,
    isPlaying,
    toggle: () => {
      if (chapter.idea === 'end') open(0)
      setPlaying(!isPlaying)
    },
    turnTo: next => {
      setPlaying(false)
      if (chapters[next] !== undefined) open(next)
    },
    seek: nextMs => {
      setPlaying(false)
      open(chapters.findLastIndex(each => each.atMs <= nextMs))
      move(nextMs)
    },
  }
}
