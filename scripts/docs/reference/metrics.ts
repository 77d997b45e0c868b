import { Registry } from 'prom-client'
import { COLLECTED_SERIES } from '../../../src/web/metrics/collected-series.ts'
import { countJobs, countRequests } from '../../../src/web/metrics/counted-series.ts'
import { registryOf } from '../../../src/web/metrics/metrics-routes.ts'
import { blocks, code, prose, table } from './markdown.ts'

/** The series of `/metrics`, from the registries that serve them. */
export async function metricsPage(): Promise<string> {
  const [requests, jobs] = [new Registry(), new Registry()]
  countRequests(requests)
  countJobs(jobs)
  const all = Registry.merge([registryOf(), requests, jobs])
  const metrics = await all.getMetricsAsJSON()
  const areas = [
    {
      heading: 'Peer',
      intro: 'These describe the peer that is scraped.',
      names: ['shoal_info', ...Object.keys(COLLECTED_SERIES.peer)],
    },
    {
      heading: 'Mesh',
      intro:
        "Every peer reports its own view of these, so do not sum them. Use the leader's: `shoal_files and shoal_is_leader == 1`.",
      names: Object.keys(COLLECTED_SERIES.mesh),
    },
    {
      heading: 'Runs and schedules',
      intro:
        'These describe the programs of `shoal submit`. Every peer reads them from the replicated log, so they survive restarts. Do not sum them.',
      names: Object.keys(COLLECTED_SERIES.runs),
    },
    {
      heading: 'Streams',
      intro:
        'These describe the checkpoints of `shoal streams`, and only the leader reports them. A scrape starts a refresh in the background, whose result later scrapes get. Refreshes use under 1 % of a core, so with very many files the values may be minutes old.',
      names: Object.keys(COLLECTED_SERIES.streams),
    },
    {
      heading: 'Files and traffic',
      intro:
        'A request is counted by the peer that serves it, whether it comes from a program, a WebHDFS client or another peer.',
      names: namesIn(requests),
    },
    {
      heading: 'Result cache',
      intro: "Each peer caches the results of its own queries over HTTP and PostgreSQL's protocol.",
      names: Object.keys(COLLECTED_SERIES.results),
    },
    {
      heading: 'Jobs and tasks',
      intro: 'The leader counts jobs, and each peer counts the tasks that it runs. Sum these over all peers.',
      names: [...namesIn(jobs), ...Object.keys(COLLECTED_SERIES.executor)],
    },
  ]
  const rows = (names: readonly string[]): string[][] =>
    metrics
      .filter(({ name }) => names.includes(name))
      .map(({ name, type, help }) => [
        code(name),
        String(type),
        labelsOf(all, name).map(code).join(', '),
        prose(help),
      ])
  return blocks(
    '# Metrics',
    'Every peer serves these at `/metrics`, in the Prometheus text format. Counters start at 0 when the peer starts. ' +
      'No label identifies a file, a job or a client, so cardinality does not grow with use. Only schedules and ' +
      'checkpoints have series of their own.',
    ...areas.flatMap(({ heading, intro, names }) => [
      `## ${heading}`,
      intro,
      table(['Metric', 'Type', 'Labels', 'Description'], rows(names)),
    ]),
  )
}

function namesIn(registry: Registry): string[] {
  return registry.getMetricsAsArray().map(({ name }) => name)
}

/** The types of prom-client do not declare `labelNames`. */
function labelsOf(registry: Registry, name: string): string[] {
  const metric = registry.getSingleMetric(name)
  if (metric !== undefined && 'labelNames' in metric && Array.isArray(metric.labelNames))
    return metric.labelNames.map(String)
  throw new Error(`prom-client does not give the labels of ${name}`)
}
