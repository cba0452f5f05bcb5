/// Hears nothing more of a channel: what is left to send is sent, then it closes.
package final class ClosingHandler: ChannelHandler {
    package init() {}

    package func received(_ bytes: UnsafeRawBufferPointer) {}
    package func inputEnded() {}
    package func drained() {}
    package func ended(_ end: ChannelEnd) {}
}
