/** The parsed URL. It holds all view state, and is valid on every peer. */
export interface Address {
  /** `jobs`, `streams`, `files`, `sql`, `how`; empty for the mesh. */
  view: string
  /** The id of a job, the name of a stream, or the path of a file without its first slash. */
  rest: string
  query: URLSearchParams
}

export function currentAddress(): Address {
  const [view = '', ...rest] = location.pathname.split('/').filter(part => part !== '')
  return { view, rest: rest.map(decodeURIComponent).join('/'), query: new URLSearchParams(location.search) }
}

export function linkTo(
  view: 'jobs' | 'streams' | 'files' | 'sql' | 'how' | 'webhdfs/v1',
  rest: string,
  query: Record<string, string> = {},
): string {
  const parts = rest.split('/').filter(part => part !== '')
  const search = new URLSearchParams(Object.entries(query).filter(([, value]) => value !== '')).toString()
  return (
    ['', view, ...parts.map(part => encodeURIComponent(part.toWellFormed()))].join('/') +
    (search === '' ? '' : `?${search}`)
  )
}

/** Navigates without reloading the page. */
export function navigate(href: string, how: 'pushState' | 'replaceState' = 'pushState'): void {
  history[how](null, '', href)
  dispatchEvent(new PopStateEvent('popstate'))
}

/** Records view state in the URL without navigating. */
export function setQueryParam(name: string, value: string | undefined): void {
  const url = new URL(location.href)
  if (value === undefined) url.searchParams.delete(name)
  else url.searchParams.set(name, value)
  history.replaceState(null, '', url)
}

/** Follows a click on a link to a view. Downloads, other peers and new tabs are left to the browser. */
export function followLink(event: MouseEvent): void {
  const link = event.target instanceof Element ? event.target.closest('a') : null
  const href = link?.getAttribute('href') ?? ''
  if (!href.startsWith('/') || link?.hasAttribute('download') === true) return
  if (event.metaKey || event.ctrlKey || event.shiftKey || event.altKey) return
  event.preventDefault()
  navigate(href)
}
