import { useMemo } from 'preact/hooks'
import type { MeshState } from '../../api/api-types.ts'
import { LINK_STATES, linksOf, type Links, type LinkState, type PoorLink } from '../model/links.ts'
import { listed, plural, shortName } from '../model/format.ts'
import { classes, el, type Child } from '../parts/el.ts'
import { panel } from '../parts/frames.ts'
import { scrolling, table, type Column } from '../parts/table.ts'

/** A larger mesh gets only the list of its poor links. */
const MATRIX_PEERS_MAX = 12
const LINKS_SHOWN = 20
/** A longer name does not fit above a cell, so the column titles are turned. */
const LEVEL_NAME_MAX = 4
const EXPLAIN =
  'Peers talk to each other directly. Two that cannot do so use a third as a relay, and are cut when none works. ' +
  'A link is slow when it is much worse than the other links of its peer.'

/** The sign of a state, and the class that colours it. */
const STYLES: Record<LinkState, [sign: string, tone: string]> = {
  cut: ['✕', 'bad'],
  relayed: ['↷', 'warn'],
  slow: ['◔', 'warn'],
  unknown: ['?', ''],
  direct: ['●', 'ok'],
}

/** Which peers reach each other, and how well. Past links are not recorded. */
export function LinksPanel({ mesh, isPresent }: { mesh: MeshState; isPresent: boolean }): Child {
  const links = useMemo(() => linksOf(mesh), [mesh])
  const { names, poor } = links
  if (names.length < 2) return undefined
  const hasMatrix = names.length <= MATRIX_PEERS_MAX
  const { overloaded } = mesh.connectivity
  const more = poor.length - LINKS_SHOWN
  return panel(
    {
      title: 'Links',
      explain: EXPLAIN,
      beside: [!isPresent && el('span.quiet', 'as they are now'), hasMatrix && legend(links)],
    },
    !hasMatrix &&
      el('p.quiet', poor.length === 0 ? 'No peer reports a cut, relayed or slow link.' : counts(poor)),
    el(
      'div.link-lists',
      hasMatrix && matrix(links),
      poor.length > 0 && el('ul.poor-links', poor.slice(0, LINKS_SHOWN).map(line)),
    ),
    overloaded !== undefined &&
      el('p.quiet', `${listed(overloaded)} lacked processor time recently, which slows transfers.`),
    more > 0 && el('p.quiet', `and ${plural(more, 'other pair')}: “shoal status --json” lists them`),
  )
}

function matrix({ names, between }: Links): Child {
  const label = (name: string): Child => [
    el('span', { title: name, 'aria-hidden': true }, shortName(name, 13)),
    el('span.spoken', name),
  ]
  const cell = (state: LinkState): Child => [mark(state), el('span.spoken', state)]
  const columns: Column<string>[] = [
    [el('span.spoken', 'Peer'), name => label(name)],
    ...names.map((other): Column<string> => [
      label(other),
      name => name !== other && cell(between(name, other)),
      'middle',
    ]),
  ]
  const kind = classes('links', names.some(name => name.length > LEVEL_NAME_MAX) && 'turned')
  return scrolling('Links between peers', table(names, columns, { kind, keyOf: name => name }))
}

function legend({ names, between }: Links): Child {
  const hasUnknown = names.some(a => names.some(b => a !== b && between(a, b) === 'unknown'))
  const states = LINK_STATES.filter(state => state !== 'unknown' || hasUnknown).toReversed()
  return el(
    'p.legend.far',
    states.map(state => el('span', mark(state), state)),
  )
}

function counts(poor: readonly PoorLink[]): string {
  const each = [...Map.groupBy(poor, ({ state }) => state)].map(([state, of]) =>
    plural(of.length, `${state} pair`),
  )
  return `Peers report ${each.join(', ')}.`
}

function line({ peers: [a, b], state, text }: PoorLink): Child {
  return el('li', mark(state), el('span', el('b', `${a} – ${b}`), ` ${text}`))
}

function mark(state: LinkState): Child {
  const [text, tone] = STYLES[state]
  return el('span.link-state', { class: tone, title: state, 'aria-hidden': true }, text)
}
