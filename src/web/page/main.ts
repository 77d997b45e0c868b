import { h, render } from 'preact'
import { isQueryId, isStatementId } from '../../rdd/events/job-entries.ts'
import { currentAddress, followLink } from './data/address.ts'
import { Connection } from './data/connection.ts'
import { restoreAfterFailover } from './data/failover.ts'
import { Uploads } from './data/uploads.ts'
import { LazySql } from './lazy-sql.ts'
import { FilesView } from './files/files-view.ts'
import { entriesOf, queriesAndJobs } from './model/queries.ts'
import { el, type Child } from './parts/el.ts'
import { loading } from './parts/frames.ts'
import { HowChoice, HowView } from './views/how-view.ts'
import { JobView } from './views/job-view.ts'
import { JobsView } from './views/jobs-view.ts'
import { MeshView } from './views/mesh-view.ts'
import { Announcer, Banner } from './views/banner.ts'
import { QueryView } from './query/query-view.ts'
import { StatementView } from './query/statement-view.ts'
import { RunView } from './views/run-view.ts'
import { TopBar, VIEW_NAMES } from './views/top-bar.ts'
import type { ViewProps } from './views/view-props.ts'
import { WithReplay } from './views/with-replay.ts'
import { StreamView } from './views/stream-view.ts'

/** Browser entry point. Renders the view for the current URL whenever the URL or the live state changes. */

const { cameFrom, servers } = restoreAfterFailover()
const connection = new Connection(draw, servers)
const uploads = new Uploads(draw)
/** Used as a key, so that each navigation remounts the view. */
let navigations = 0

addEventListener('click', followLink)
addEventListener('popstate', () => {
  navigations++
  draw()
  scrollTo(0, 0)
  document.querySelector('main')?.focus({ preventScroll: true })
})
draw()

function draw(): void {
  const { live } = connection
  const { mesh, jobs } = live
  const address = currentAddress()
  const { view, rest } = address
  const follow = (jobId: string): void => connection.follow(jobId)
  const group = isStatementId(rest) ? entriesOf : isQueryId(rest) ? queriesAndJobs : undefined
  const listed = (group?.(jobs ?? [], live.nowMs) ?? jobs)?.find(({ jobId }) => jobId === rest)
  const subject = (group === undefined ? listed?.title : undefined) ?? listed?.name ?? rest
  document.title = [subject, VIEW_NAMES.get(view), 'Shoal'].filter(Boolean).join(' · ')
  const page = el(
    'div.app',
    h(TopBar, { view: view === 'streams' ? 'jobs' : view, live }),
    h(Banner, { view, live, cameFrom }),
    el(
      'main',
      { key: navigations, tabindex: -1 },
      mesh === undefined || jobs === undefined
        ? loading()
        : viewOf({ ...live, mesh, jobs, address, uploads, follow }),
    ),
    mesh !== undefined &&
      el('footer', `Shoal ${mesh.version} · mesh ${mesh.meshId.slice(0, 8)}`, h(Announcer, { live })),
  )
  render(page, document.body)
}

function viewOf(props: ViewProps): Child {
  const {
    address: { view, rest },
    history,
  } = props
  const job = props.jobs.find(({ jobId }) => jobId === rest)
  switch (view) {
    case 'jobs':
      if (isQueryId(rest)) return h(QueryView, props)
      if (isStatementId(rest)) return h(StatementView, props)
      if (job?.submitted !== undefined) return h(RunView, { ...props, run: job, details: job.submitted })
      return rest === '' ? h(JobsView, props) : h(WithReplay, { ...props, view: JobView })
    case 'streams':
      return h(StreamView, props)
    case 'how':
      return rest === '' ? h(HowChoice, props) : h(WithReplay, { ...props, view: HowView })
    case 'files':
      return h(FilesView, props)
    case 'sql':
      return h(LazySql, props)
    default:
      return history === undefined ? loading() : h(MeshView, { ...props, history })
  }
}
