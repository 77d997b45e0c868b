import { useEffect, useMemo, useState } from 'preact/hooks'
import type { RunOutput } from '../../api/api-types.ts'
import { getLines } from '../data/api-client.ts'
import { withoutColors } from '../model/format.ts'
import { el, type Child } from '../parts/el.ts'
import { panel } from '../parts/frames.ts'

/** The page shows the latest output: at most this many pieces, and about this many characters. */
const SHOWN = { piecesMax: 2_000, charsMax: 262_144 }
const RETRY_MS = 2_000

interface Output {
  pieces: RunOutput[]
  isCut?: boolean
  isEnded?: boolean
  error?: string
}

/** What a run has printed, as it grows. */
export function RunOutputPanel({ runId }: { runId: string }): Child {
  const { pieces, isCut, isEnded, error } = useOutput(runId)
  const text = useMemo(
    () =>
      pieces.map(({ attempt, stream, text }, at) => [
        attempt !== (pieces[at - 1]?.attempt ?? 1) && el('b', `Attempt ${attempt}`),
        el('span', { class: stream }, withoutColors(text)),
      ]),
    [pieces],
  )
  const scroller = { tabindex: 0, role: 'group', 'aria-label': 'Printed text' } as const
  return panel(
    { title: 'Output', kind: 'run-output' },
    isCut &&
      el(
        'p.quiet',
        'This is the end of the output. ',
        el('code', `shoal job ${runId} --output`),
        ' prints all.',
      ),
    pieces.length > 0
      ? el('div.tail', scroller, el('pre', text))
      : el('p.quiet', isEnded === true ? 'It has printed nothing.' : 'No output so far.'),
    error !== undefined && el('p.note', `The output may be incomplete: ${error}`),
  )
}

/** After a failure it reads the output again, from its beginning. */
function useOutput(runId: string): Output {
  const [output, setOutput] = useState<Output>({ pieces: [] })
  const [tries, setTries] = useState(0)
  useEffect(() => {
    const request = new AbortController()
    const read = async (): Promise<void> => {
      let shown: Output = { pieces: [] }
      for await (const more of getLines<RunOutput>(`runs/${runId}/output?follow=true`, request.signal))
        setOutput((shown = extended(shown, more)))
      setOutput({ ...shown, isEnded: true })
    }
    read().catch((error: Error) => {
      if (request.signal.aborted) return
      setOutput(before => ({ ...before, error: error.message }))
      setTimeout(() => setTries(tries + 1), RETRY_MS)
    })
    return () => request.abort()
  }, [runId, tries])
  return output
}

function extended(before: Output, more: readonly RunOutput[]): Output {
  const all = [...before.pieces, ...more]
  let chars = 0
  const from = all.findLastIndex(({ text }) => (chars += text.length) > SHOWN.charsMax) + 1
  const pieces = all.slice(from).slice(-SHOWN.piecesMax)
  return { pieces, isCut: before.isCut === true || pieces.length < all.length }
}
