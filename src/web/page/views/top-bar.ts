import { useState } from 'preact/hooks'
import type { LiveState } from '../data/connection.ts'
import { setPreference, preference, type Preference } from '../data/preferences.ts'
import { shortName } from '../model/format.ts'
import { el, type Child } from '../parts/el.ts'
import { sign } from '../parts/frames.ts'

/** The first part of an address → the name of its view. */
export const VIEW_NAMES = new Map([
  ['', 'Mesh'],
  ['jobs', 'Jobs'],
  ['files', 'Files'],
  ['sql', 'SQL'],
  ['how', 'How it works'],
])

const READ_ONLY = 'Changes need the full access token. “shoal open” opens the web UI with it.'

const THEMES = [
  ['', '◐'],
  ['dark', '☾'],
  ['light', '☀\uFE0E'],
] as const

export function TopBar({ view, live }: { view: string; live: LiveState }): Child {
  const { link, mesh } = live
  const [theme, setTheme] = usePreference('theme')
  const [explain, setExplain] = usePreference('explain')
  const at = Math.max(
    0,
    THEMES.findIndex(([name]) => name === theme),
  )
  const colours = `Colours: ${theme || 'as the system'}`
  const links = [...VIEW_NAMES].map(([each, name]) =>
    el('a', { href: `/${each}`, 'aria-current': each === view && 'page' }, name),
  )
  return el(
    'header.top',
    el('button.skip', { onClick: () => document.querySelector('main')?.focus() }, 'Skip to the content'),
    el('a.logo', { href: '/' }, el('i'), 'shoal'),
    el('nav', { 'aria-label': 'Views' }, links),
    el(
      'div.side.far',
      mesh !== undefined &&
        live.others.scope !== 'full' &&
        el('span.pill.warn', { title: READ_ONLY }, 'read-only'),
      el(
        'button',
        { 'aria-pressed': explain !== '', onClick: () => setExplain(explain === '' ? 'on' : '') },
        'Explain',
      ),
      el(
        'button',
        { 'aria-label': colours, title: colours, onClick: () => setTheme(THEMES[at + 1]?.[0] ?? '') },
        sign(THEMES[at]![1]),
      ),
      mesh !== undefined &&
        el(
          'span.server',
          el('i.light', { class: link === 'open' ? 'ok' : 'bad' }),
          link === 'open'
            ? el('span', el('span.wide', 'seen by '), el('b', shortName(mesh.name, 12)))
            : 'not live',
        ),
    ),
  )
}

function usePreference(name: Preference): [string, (value: string) => void] {
  const [value, setValue] = useState(() => preference(name))
  return [
    value,
    next => {
      setPreference(name, next)
      setValue(next)
    },
  ]
}
