import type { RefObject } from 'preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { ApiResponses } from '../../api/api-types.ts'
import { currentAddress, setQueryParam } from '../data/address.ts'
import { getJson } from '../data/api-client.ts'

/** Browsers rate-limit `history.replaceState`. */
const URL_DEBOUNCE_MS = 300
/** Cap on a frame's duration, so that a hidden tab resumes where it was. */
const FRAME_MS_MAX = 250

/** The width of an element as it changes. Drawings are laid out in real pixels, so that their text keeps its size. */
export function useWidth(): [RefObject<HTMLDivElement | null>, number] {
  const ref = useRef<HTMLDivElement>(null)
  const [width, setWidth] = useState(240)
  useLayoutEffect(() => {
    const measure = (): void => setWidth(Math.max(240, ref.current?.clientWidth ?? 0))
    const observer = new ResizeObserver(measure)
    if (ref.current !== null) observer.observe(ref.current)
    measure()
    return () => observer.disconnect()
  }, [])
  return [ref, width]
}

/** Numeric state stored in a query parameter, where it is divided by `unit`. */
export function useQueryParam(
  name: string,
  unit = 1,
): [number | undefined, (value: number | undefined) => void] {
  const [value, setValue] = useState(() => {
    const given = Math.round(Number.parseFloat(currentAddress().query.get(name) ?? '') * unit)
    return Number.isSafeInteger(given) && given >= 0 ? given : undefined
  })
  useEffect(() => {
    const timer = setTimeout(
      () => setQueryParam(name, value === undefined ? undefined : `${Math.ceil(value) / unit}`),
      URL_DEBOUNCE_MS,
    )
    return () => clearTimeout(timer)
  }, [value])
  return [value, setValue]
}

/** Fetches from the API, and again when `version` changes (stale-while-revalidate). */
export function useApi<Path extends keyof ApiResponses>(
  path: Path,
  parameters: string[][] | undefined,
  version: unknown,
): { answer?: ApiResponses[Path]; error?: Error } {
  const query = parameters === undefined ? undefined : new URLSearchParams(parameters).toString()
  const [got, setGot] = useState<{
    query: string
    version: unknown
    answer?: ApiResponses[Path]
    error?: Error
  }>()
  const isStale = got?.query !== query || got?.version !== version
  // A new version does not abort the request in flight, or a slow peer in a busy mesh would never complete one.
  useEffect(() => {
    if (query === undefined || !isStale) return undefined
    const request = new AbortController()
    getJson(path, query, request.signal).then(
      answer => setGot({ query, version, answer }),
      (error: Error) => request.signal.aborted || setGot({ query, version, error }),
    )
    return () => request.abort()
  }, [query, isStale, got])
  return got !== undefined && got.query === query ? got : {}
}

/** Calls back before each frame with the time since the one before. */
export function useFrames(isOn: boolean, onFrame: (passedMs: number) => void): void {
  const latest = useRef(onFrame)
  latest.current = onFrame
  useEffect(() => {
    if (!isOn) return undefined
    let lastMs: number | undefined
    let frame = requestAnimationFrame(function next(nowMs) {
      frame = requestAnimationFrame(next)
      latest.current(Math.min(FRAME_MS_MAX, nowMs - (lastMs ?? nowMs)))
      lastMs = nowMs
    })
    return () => cancelAnimationFrame(frame)
  }, [isOn])
}

export function prefersReducedMotion(): boolean {
  return matchMedia('(prefers-reduced-motion: reduce)').matches
}
