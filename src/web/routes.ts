import { apiRoutes } from './api/api-routes.ts'
import { pageRoutes } from './api/page-routes.ts'
import { healthRoutes } from './health.ts'
import { metricsRoutes } from './metrics/metrics-routes.ts'
import { previewRoutes } from './preview-routes.ts'
import type { Route, RouteParts } from './route.ts'
import { sqlRoutes, type SqlParts } from './sql/sql-routes.ts'
import { webHdfsRoutes } from './webhdfs/webhdfs-routes.ts'

export function allRoutes(parts: RouteParts & SqlParts): Route[] {
  return [
    ...healthRoutes(parts),
    ...metricsRoutes(parts),
    ...webHdfsRoutes(parts),
    ...apiRoutes(parts),
    ...sqlRoutes(parts),
    ...previewRoutes(parts),
    ...pageRoutes(),
  ]
}
