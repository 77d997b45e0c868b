import { useRef, useState } from 'preact/hooks'
import type { Chapter } from '../model/chapters.ts'
import { useFrames, useQueryParam, prefersReducedMotion } from './hooks.ts'

/** The pictures stand still while a chapter is read: so long for each letter. */
const LETTER_MS = 40
/** Between the chapters, the whole job passes in this time. */
const MOVING_MS = 25_000

export interface Lesson {
  /** The index of the chapter that is told. */
  step: number
  atMs: number
  isPlaying: boolean
  toggle: () => void
  turnTo: (step: number) => void
  seek: (atMs: number) => void
}

/** Plays chapters at a reader's pace. It waits at the present of a job that runs. `step` in the address counts from 1. */
export function useLesson(chapters: readonly Chapter[], durationMs: number): Lesson {
  const [number, setNumber] = useQueryParam('step')
  const [isPlaying, setPlaying] = useState(number === undefined && !prefersReducedMotion())
  /** Undefined while it stands at the chapter's own moment. */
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
