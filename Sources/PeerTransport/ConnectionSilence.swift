import Glibc
import NIOCore

/// Ends connections between peers when the other side has gone without a word.
///
/// TCP's own user timeout would also end those of a peer that only reads slowly: it counts the time in which there is no
/// room at the other side, too.
package enum ConnectionSilence {
    /// Who acknowledges nothing for so many milliseconds is gone,
    private static let patience = 3000
    /// or who has said that there is no room and does not answer when asked so often whether there is.
    private static let questionLimit = 5

    /// Lets the system ask the other side once a second when there is no traffic, and looks here whether it acknowledges
    /// what is sent.
    @Sendable package static func notice(on channel: any Channel) -> EventLoopFuture<Void> {
        let options: [(ChannelOptions.Types.SocketOption, Int)] = [
            (.init(level: .socket, name: .so_keepalive), 1),
            (.init(level: .tcp, name: .init(rawValue: TCP_KEEPIDLE)), 1),
            (.init(level: .tcp, name: .init(rawValue: TCP_KEEPINTVL)), 1),
            (.init(level: .tcp, name: .init(rawValue: TCP_KEEPCNT)), 3),
        ]
        if let socket = channel as? any SocketOptionProvider { watch(channel, socket) }
        return .andAllSucceed(
            options.map { channel.setOption($0.0, value: $0.1) }, on: channel.eventLoop)
    }

    private static func watch(_ channel: any Channel, _ socket: any SocketOptionProvider) {
        // All connections use the same instants, so that their event loop wakes only once.
        let second: UInt64 = 1_000_000_000
        let next = (NIODeadline.now().uptimeNanoseconds / second + 1) * second
        channel.eventLoop.scheduleTask(deadline: .uptimeNanoseconds(next)) {
            // This fails once the connection is closed.
            socket.getTCPInfo().whenSuccess { info in
                let silence = min(info.tcpi_last_ack_recv, info.tcpi_last_data_recv)
                guard
                    info.tcpi_unacked > 0 && silence > patience
                        || info.tcpi_probes >= questionLimit
                else { return watch(channel, socket) }
                channel.pipeline.fireErrorCaught(
                    IOError(
                        errnoCode: ETIMEDOUT, reason: "the remote host stopped acknowledging data"))
                channel.close(promise: nil)
            }
        }
    }
}
