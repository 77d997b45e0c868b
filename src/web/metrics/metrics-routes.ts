import { Counter, Gauge, Registry } from 'prom-client'
import { METERS, type MeterReading } from '../../node/index.ts'
import type { Route, RouteParts } from '../route.ts'
import { countJobs, countRequests } from './counted-series.ts'
import { COLLECTED_SERIES } from './collected-series.ts'

/**
 * `/metrics`, for Prometheus. It reports only local state, so it also works while other peers hang or there is no
 * leader.
 */
export function metricsRoutes({ mesh }: RouteParts): Route[] {
  const meter = METERS.get(mesh)
  if (meter === undefined) return []
  const counted = new Registry()
  meter.watch(countRequests(counted), countJobs(counted))
  return [
    {
      method: 'GET',
      path: '/metrics',
      scope: 'metrics',
      handle: async ({ signal }) => {
        const all = Registry.merge([registryOf(await meter.read(signal)), counted])
        return { headers: { 'content-type': all.contentType }, body: await all.metrics() }
      },
    },
  ]
}

/** Each scrape gets its own registry, so that concurrent scrapes do not mix their values. */
function registryOf(reading: MeterReading): Registry {
  const registry = new Registry()
  const registers = [registry]
  const { name: peer, meshId: mesh, version } = reading.status
  const labelNames = ['peer', 'mesh', 'version']
  new Gauge({ name: 'shoal_info', help: 'Always 1; the labels name this peer.', labelNames, registers }).set(
    { peer, mesh, version },
    1,
  )
  for (const [name, series] of Object.entries(COLLECTED_SERIES)) {
    const options = {
      name,
      help: series.help,
      labelNames: 'label' in series ? [series.label] : [],
      registers,
    }
    const metric = name.endsWith('_total') ? new Counter(options) : new Gauge(options)
    if ('label' in series) {
      for (const [key, value] of Object.entries(series.read(reading)))
        metric.inc({ [series.label]: key }, value)
    } else metric.inc(Number(series.read(reading)))
  }
  return registry
}
