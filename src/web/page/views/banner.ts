import { useEffect, useRef, useState } from 'preact/hooks'
import type { LiveState } from '../data/connection.ts'
import { eventLogOf } from '../model/event-log.ts'
import { clock, listed } from '../model/format.ts'
import { el, type Child } from '../parts/el.ts'

/** Minimum interval between screen reader announcements. */
const SPEAK_EVERY_MS = 5_000

/**
 * Reports connection problems, a failover, or a missing leader. @param cameFrom the peer that the page failed over from
 */
export function Banner({
  live,
  view,
  cameFrom,
}: {
  live: LiveState
  view: string
  cameFrom: string | undefined
}): Child {
  const [isRead, setRead] = useState(false)
  const { mesh, link } = live
  // `cameFrom` comes from the URL, so it is untrusted.
  const isMember = mesh?.members.some(({ name }) => name === cameFrom) === true
  const answers = mesh?.peers.some(({ name, vitals }) => name === cameFrom && vitals !== undefined) === true
  const hasMoved = !isRead && link === 'open' && isMember
  // Once the peer is back, the note must not return with its next failure.
  const wasGone = useRef(false)
  wasGone.current ||= hasMoved && !answers
  useEffect(() => {
    if (answers && wasGone.current) setRead(true)
  }, [answers])
  return el(
    'div',
    { role: 'status' },
    connectionWarning(live),
    hasMoved &&
      el(
        'p.note.ok',
        el(
          'b',
          `${cameFrom} ${answers ? 'did not answer this browser' : 'is gone'}. You are at ${mesh.name} now. `,
        ),
        el('button.link', { onClick: () => setRead(true) }, 'Close'),
      ),
    link === 'open' &&
      view !== '' &&
      mesh !== undefined &&
      mesh.leader === undefined &&
      el(
        'p.note.warn',
        el('b', 'There is no leader.'),
        ` Writes and jobs wait. You see the local state of ${mesh.name}, which may be stale.`,
      ),
  )
}

function connectionWarning({ link, mesh, others: { doors }, nowMs }: LiveState): Child {
  const silent = el('b', `${mesh?.name ?? 'The peer'} does not answer.`)
  const names = doors.map(({ name }) => name)
  switch (link) {
    case 'open':
      return undefined
    case 'refused':
      return el(
        'p.note.bad',
        el('b', 'This browser is no longer authorized.'),
        ' ',
        el('code', 'shoal open'),
        ' opens the web UI with the current token.',
      )
    case 'searching':
      return el(
        'p.note.warn',
        silent,
        names.length > 0 && ` Every peer serves this page: asking ${listed(names)} …`,
      )
    case 'alone': {
      const next = names.find(name => /^\w[\w.-]*$/.test(name))
      return el(
        'p.note.bad',
        silent,
        ` This browser reaches no other peer, so you see the mesh as at ${clock(nowMs)}. `,
        el('code', next === undefined ? 'shoal open' : `shoal open ${next}`),
        ' opens the web UI of a live peer. This one keeps trying.',
      )
    }
  }
}

/** Announces recent mesh events to screen readers. */
export function Announcer({ live }: { live: LiveState }): Child {
  const [text, setText] = useState('')
  const latest = useRef(live)
  latest.current = live
  useEffect(() => {
    let announcedMs = live.nowMs
    const timer = setInterval(() => {
      const news = eventLogOf(latest.current.history?.events ?? []).filter(({ atMs }) => atMs > announcedMs)
      announcedMs = news.at(-1)?.atMs ?? announcedMs
      setText(
        news
          .slice(-3)
          .map(each => each.text)
          .join(' '),
      )
    }, SPEAK_EVERY_MS)
    return () => clearInterval(timer)
  }, [])
  return el('div.spoken', { 'aria-live': 'polite' }, text)
}
