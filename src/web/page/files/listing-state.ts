import { useEffect, useRef, useState } from 'preact/hooks'
import type { ApiResponses } from '../../api/api-types.ts'
import { navigate, setQueryParam } from '../data/address.ts'
import { el, type Child } from '../parts/el.ts'
import { useApi } from '../parts/hooks.ts'

const TYPING_MS = 200

/** Which entries are shown. An empty value is the default. */
export type Choice = Record<'after' | 'filter' | 'sort' | 'order', string>

export interface ListingState<Answer> {
  /** The previous one stays while another choice loads, so that the filter field keeps the focus. */
  answer: Answer | undefined
  error: Error | undefined
  choice: Choice
  /** Goes back to the first page. */
  choose: (changes: Partial<Choice>) => void
  filterField: Child
  status: Child
  /** Reports a change that was made here, and reloads. @param hasLostFocus Its button is gone with its row. */
  announce: (text: Child, hasLostFocus?: boolean) => void
}

/** For the listing that is shown next. */
let nextReport: Child

/** Leaves the page of a path that is gone, and reports the change on the next one. */
export function leaveWithReport(href: string, text: Child): void {
  nextReport = text
  navigate(href, 'replaceState')
  // The new view has been rendered by now.
  nextReport = undefined
}

/** State shared by the directory listing and the trash. The choice is stored in the URL. */
export function useListing<Path extends 'files' | 'trash'>(
  api: Path,
  fixed: string[][],
  query: URLSearchParams,
  version: unknown,
): ListingState<ApiResponses[Path]> {
  const [choice, setChoice] = useState((): Choice => {
    const given = (name: string): string => query.get(name) ?? ''
    return { after: given('after'), filter: given('filter'), sort: given('sort'), order: given('order') }
  })
  const [typed, setTyped] = useState(choice.filter)
  const [report, setReport] = useState<{ count: number; text?: Child }>({ count: 0, text: nextReport })
  const field = useRef<HTMLInputElement>(null)
  const last = useRef<ApiResponses[Path] | undefined>(undefined)
  const { answer, error } = useApi(api, [...fixed, ...Object.entries(choice)], [version, report.count].join())
  last.current = answer ?? last.current

  const choose = (changes: Partial<Choice>): void => {
    const changed = { after: '', ...changes }
    for (const [name, value] of Object.entries(changed)) setQueryParam(name, value || undefined)
    setChoice(before => ({ ...before, ...changed }))
  }
  useEffect(() => {
    if (typed === choice.filter) return undefined
    const timer = setTimeout(() => choose({ filter: typed }), TYPING_MS)
    return () => clearTimeout(timer)
  }, [typed])

  return {
    answer: last.current,
    error,
    choice,
    choose,
    filterField: el('input.filter', {
      ref: field,
      type: 'search',
      value: typed,
      placeholder: 'Filter by name',
      'aria-label': 'Filter by name',
      onInput: ({ currentTarget }) => setTyped(currentTarget.value),
      onKeyDown: ({ key, currentTarget }) => {
        if (key === 'Enter') choose({ filter: currentTarget.value })
      },
    }),
    status: el('div', { role: 'status' }, report.text !== undefined && el('p.note.ok.report', report.text)),
    announce: (text, hasLostFocus = false) => {
      setReport(({ count }) => ({ count: count + 1, text }))
      if (hasLostFocus) field.current?.focus()
    },
  }
}
