import type { yamux } from '@libp2p/yamux'
import { checkPrivateMembers } from '../../base/process/private-interfaces.ts'

type Yamux = ReturnType<typeof yamux>
type YamuxStream = Parameters<ReturnType<ReturnType<Yamux>['createStreamMuxer']>['onRemoteStream']>[0]

/** Received bytes that are worth a window update. It is 3 % of the window, so transfers are no slower. */
const UPDATE_BYTES_MIN = 8 * 1024

/**
 * Batches the window updates of yamux. The library answers every data frame with one, so each heartbeat and each small
 * request would cost a second TLS record, system call and wake-up at both ends.
 */
export function withBatchedWindowUpdates(create: Yamux): Yamux {
  return () => {
    const factory = create()
    const createStreamMuxer = factory.createStreamMuxer.bind(factory)
    factory.createStreamMuxer = connection => {
      const muxer = createStreamMuxer(connection)
      const onCreateStream = muxer.onCreateStream.bind(muxer)
      const onRemoteStream = muxer.onRemoteStream.bind(muxer)
      muxer.onCreateStream = () => batchUpdates(onCreateStream())
      muxer.onRemoteStream = stream => onRemoteStream(batchUpdates(stream))
      return muxer
    }
    return factory
  }
}

function batchUpdates(stream: YamuxStream): YamuxStream {
  checkPrivateMembers('@libp2p/yamux', stream, ['sendWindowUpdate', 'recvWindow', 'recvWindowCapacity'])
  const sendWindowUpdate = stream.sendWindowUpdate.bind(stream)
  stream.sendWindowUpdate = () => {
    const usedBytes = Reflect.get(stream, 'recvWindow') - Reflect.get(stream, 'recvWindowCapacity')
    // An update of no bytes opens the stream.
    const canWait = usedBytes > 0 && usedBytes < UPDATE_BYTES_MIN
    if (!canWait) sendWindowUpdate()
  }
  return stream
}
