// CZeroMQ is libzmq. ByzTransport uses its sockets, and its CURVE encryption for the links between nodes.

#include <zmq.h>
