/// A handler that ignores all events, for a channel that only sends its remaining output and closes.
package final class ClosingHandler: ChannelHandler {
    package init() {}

    package func received(_ bytes: UnsafeRawBufferPointer) {}
    package func inputEnded() {}
    package func outputDrained() {}
    package func channelClosed(_ end: ChannelCloseReason) {}
}
